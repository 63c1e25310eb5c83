// SPDX-License-Identifier: Apache-2.0

// Package runfiles says where a daemon, its helpers and its agents find the spare files for their small records.
// A spare file reserves room in advance, so that a record can be written even when /run is full (package spare).
package runfiles

import (
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/sys/spare"
)

// SystemDir has the pid files and status files of the system's daemon.
const SystemDir = "/run/clinit/runs"

// Spares returns the pool of the daemon that has its pid files in dir.
func Spares(dir string) spare.Pool { return spare.Pool(filepath.Clean(dir) + ".spare") }

// SystemSpares returns the pool of the system's daemon.
func SystemSpares() spare.Pool { return Spares(SystemDir) }
