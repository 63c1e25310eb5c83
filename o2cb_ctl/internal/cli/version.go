// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	_ "embed"
	"strings"
)

// sourceVersion is in a file so that the packages and a plain go install agree, with or without a tag.
//
//go:embed VERSION
var sourceVersion string

// version is set by the linker in make build. Between releases it includes the commit.
var version string

// Version returns the version that the command prints.
func Version() string {
	return cmp.Or(version, strings.TrimSpace(sourceVersion))
}
