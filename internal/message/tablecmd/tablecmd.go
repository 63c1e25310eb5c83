// SPDX-License-Identifier: Apache-2.0

// Package tablecmd defines how a shell command of cltab(5) is run: its shell, variables and directory. cltab is the
// table of the service manager clinit. Each of its lines belongs to a group, and has a tag, a level and a command.
//
// The daemon, its hook, a standby and "clinit add" all use this package, so that a command means the same in each.
package tablecmd

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// Command is a shell command of a table.
type Command struct {
	Text              string
	Group, Tag, Level string

	Starts  bool // it may start a daemon in the background
	Visible bool // ps(1) may show Text; pgrep -f then finds the command's own shell
}

// Variables returns the variables that tell a command which line it is.
func (c Command) Variables() []string {
	return []string{"CLINIT_GROUP=" + c.Group, "CLINIT_TAG=" + c.Tag, "CLINIT_LEVEL=" + c.Level}
}

// Export returns the command with a first line that sets its variables. A node of any version can run that.
func (c Command) Export() string {
	line := "export"
	for _, v := range c.Variables() {
		line += " " + shellword.Quote(v)
	}
	return line + ";\n" + c.Text
}

// Unexport returns the Text in a result of Export.
func Unexport(script string) string { return script[strings.IndexByte(script, '\n')+1:] }

// Script returns the argument for /bin/sh -c, and the variables to pass to [Environment] as added. daemon is the
// environment of the daemon.
func (c Command) Script(daemon []string) (script string, added []string) {
	script = c.Text
	added = append(c.Variables(), "PATH="+completePath(lookup(daemon, "PATH")))
	// Pass the text in a variable, which keeps it off the command line.
	if !c.Visible {
		script = `eval "unset CLINIT_COMMAND; $CLINIT_COMMAND"`
		added = append(added, "CLINIT_COMMAND="+c.Text)
	}
	if c.shell() == bash {
		script = "exec " + bash + " --posix -c " + shellword.Quote(script)
	}
	return script, added
}

// Cmd returns a process for the command, for a caller that waits for it. As in the daemon, it has no input and no
// terminal. The end of ctx kills its children too.
func (c Command) Cmd(ctx context.Context, daemon []string) *exec.Cmd {
	script, added := c.Script(daemon)
	cmd := exec.CommandContext(ctx, sh, "-c", script)
	cmd.Dir = "/"
	cmd.Env = Environment(daemon, added)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second // a background process may keep the output open
	return cmd
}

// daemonOnly are the variables with which systemd addresses the daemon itself.
var daemonOnly = []string{"NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC",
	"JOURNAL_STREAM", "LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"}

// Environment returns the whole environment of a line. An added variable replaces that of the daemon.
func Environment(daemon, added []string) []string {
	omitted := slices.Clone(daemonOnly)
	for _, v := range added {
		omitted = append(omitted, nameOf(v))
	}
	inherited := slices.DeleteFunc(slices.Clone(daemon), func(v string) bool {
		return slices.Contains(omitted, nameOf(v))
	})
	return append(inherited, added...)
}

// completePath appends the standard directories that a PATH lacks. That of sysvinit has no /usr/local.
func completePath(path string) string {
	dirs := strings.FieldsFunc(path, func(r rune) bool { return r == ':' })
	for _, dir := range []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"} {
		if !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return strings.Join(dirs, ":")
}

func nameOf(variable string) string {
	name, _, _ := strings.Cut(variable, "=")
	return name
}

func lookup(environment []string, name string) string {
	for _, v := range slices.Backward(environment) {
		if value, found := strings.CutPrefix(v, name+"="); found {
			return value
		}
	}
	return ""
}
