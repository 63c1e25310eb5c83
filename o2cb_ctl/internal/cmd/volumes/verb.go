// SPDX-License-Identifier: Apache-2.0

// Package volumes is the hidden verb ocfs2-step: the work on /etc/fstab that the init script ocfs2 and
// systemd's generator leave to this program. That includes the late mount of a volume whose disk or
// nodes were unavailable during the boot.
package volumes

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/latemount"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

const verb = "ocfs2-step"

// New makes the verb.
func New(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:    verb + " list | order FOLDER | start | wait PATH | stop",
		Short:  "Do a step of the service ocfs2",
		Hidden: true,
		Args:   cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			step, operand := args[0], cli.Optional(args[1:])
			if step == "stop" { // whatever state fstab is in
				return latemount.Stop(cmd.Context(), env.Root)
			}
			lines, err := readFstab(env.Root)
			switch {
			case err != nil:
				return err
			case step == "list":
				for _, l := range lines {
					if l.Type == "ocfs2" {
						fmt.Fprintln(env.Std.Out, l)
					}
				}
				return nil
			case step == "order" && operand != "":
				return writeDropIns(env.Root, operand, lines)
			case step == "start":
				return startLateMounts(cmd.Context(), env, lines)
			case step == "wait" && operand != "":
				return mountLate(cmd.Context(), env, operand)
			}
			return cli.BadUsage(errors.New("only the service ocfs2 calls this verb"))
		},
	}
}

func readFstab(root string) ([]fstab.Line, error) {
	text, err := textfile.Text(root+fstab.Path, fstab.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return fstab.Parse(text), err
}

// isVolume reports whether a line can mount a volume of a cluster. Without _netdev, a line of the type
// auto is mounted before the network starts.
func isVolume(l fstab.Line) bool {
	return !l.IsBind() && (l.Type == "ocfs2" || l.MayBeOCFS2() && l.Has("_netdev"))
}

// dependsOn reports whether a line mounts something inside a volume, or binds one of its folders.
func dependsOn(root string, l, volume fstab.Line) bool {
	inside := func(path string) bool {
		return procfs.Within(fstab.Resolve(root, path, nil), fstab.Resolve(root, volume.Target, nil))
	}
	return l.Target != volume.Target && inside(l.Target) || l.IsBind() && inside(l.Source)
}

// withDependents returns a volume, followed by the lines that depend on it and are not volumes.
func withDependents(root string, lines []fstab.Line, volume fstab.Line) []fstab.Line {
	others := slices.DeleteFunc(slices.Clone(lines), func(l fstab.Line) bool { return isVolume(l) || !dependsOn(root, l, volume) })
	return append([]fstab.Line{volume}, others...)
}
