// SPDX-License-Identifier: Apache-2.0

// Package config implements the verbs for the files of a cluster: check, fmt, export, import and configure.
//
// There are two files. The configuration, cluster.conf, lists the clusters and their nodes; package
// libo2cb/conf reads and writes it. The settings, /etc/default/o2cb or /etc/sysconfig/o2cb, have the timeouts
// and say what starts at boot; package libo2cb/settings, imported as file, reads and writes them. A finding
// is an error or a warning about a file. The C tools and the C init script are those of ocfs2-tools.
package config

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// Verbs returns the verbs about the files of a cluster. startBoot starts what the settings start
// at boot.
func Verbs(env *front.Env, startBoot func(context.Context, *front.Env) error) []*cobra.Command {
	return []*cobra.Command{newCheck(env), newFmt(env), newExport(env), newImport(env), newConfigure(env, startBoot)}
}
