// SPDX-License-Identifier: Apache-2.0

// Package legacy replaces the C programs o2cb_ctl (-C, -D, -I, -H), o2cb and ocfs2_hb_ctl, with the
// same options, output and exit statuses. New features belong in our own verbs.
package legacy

import (
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/getopt"
)

// CheckLine reads a command line as the C program of that name does, and runs nothing.
func CheckLine(program string, args []string, std cli.Streams) error {
	switch program {
	case "ocfs2_hb_ctl":
		_, err := parseHeartbeatControl(args)
		return err
	case "o2cb":
		o := &o2cb{program: program, Env: front.Env{Std: std, Root: "/"}}
		if _, err := o.parse(args); err != nil {
			return err
		}
		_, _, err := getopt.Parse(o.args, "",
			map[string]bool{"ip": true, "port": true, "number": true, "oneline": false})
		return err
	}
	_, err := parseClassic(args, std)
	return err
}
