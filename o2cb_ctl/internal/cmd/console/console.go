// SPDX-License-Identifier: Apache-2.0

// Package console has the verb console: one screen with the nodes, volumes, groups and locks of the
// cluster, and keys that act on the selected line.
//
// gather.go reads the state, screen.go draws it, and model.go connects them and has the keys' commands.
// A key never changes anything itself: it runs a command that the user could also type, and asks first.
package console

import (
	"errors"
	"os"
	"os/exec"
	"strings"

	tea "charm.land/bubbletea/v2"
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// Verbs returns the verb console.
func Verbs(env *front.Env) []*cobra.Command { return []*cobra.Command{newConsole(env)} }

func newConsole(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "console",
		Short: "Watch and control the cluster on one screen",
		Long: `console fills the terminal with the state of the cluster, and renews it each second.
Arrow keys select a node or a group. A key runs a command for it: the console shows the
command first and asks. ? lists all keys with their commands.

An ordinary user can look, and only root can change something.

Exit status:
  0  closed
  1  there is no terminal`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !env.Std.CanAsk() || !cli.MovesCursor(env.Std.Out) {
				return cli.Instead(errors.New("console needs a terminal"), "for a script: o2cb_ctl status --json")
			}
			sizes := newSizes(used)
			m := &model{
				root:    os.Geteuid() == 0,
				gather:  func() state { return look(cmd.Context(), env, sizes) },
				judge:   func() verdict.Cluster { return judge(cmd.Context(), env) },
				examine: func() []doctor.Result { return examine(cmd.Context(), env) },
				execute: execute,
			}
			_, err := tea.NewProgram(m, tea.WithContext(cmd.Context()), tea.WithInput(env.Std.In), tea.WithOutput(env.Std.Out)).Run()
			return err
		},
	}
}

// execute runs one of our programs on the terminal. Its output stays on the screen until the user presses
// Enter.
func execute(words []string) tea.Cmd {
	// The words are arguments of the shell, not part of its script. An ordinary user has no sbin in the path.
	const script = `PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
echo "$ $*"
"$@"
echo
printf "Press Enter to return: "
read -r line`
	cmd := exec.Command("sh", append([]string{"-c", script, "console"}, words...)...)
	return tea.ExecProcess(cmd, func(err error) tea.Msg {
		if err != nil {
			err = errors.New(strings.Join(words, " ") + ": " + err.Error())
		}
		return finished{err}
	})
}
