// SPDX-License-Identifier: Apache-2.0

package front

import (
	"fmt"
	"log/syslog"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/coreos/go-systemd/v22/journal"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// changes are the steps that this command has taken in the kernel's cluster.
type changes []plan.Step

// observe notes a step when it is done, and forgets it when it is undone.
func (c *changes) observe(e plan.Event) error {
	switch {
	case e.Phase == plan.Done:
		*c = append(*c, e.Step)
	case e.Phase == plan.Undone && len(*c) > 0:
		*c = (*c)[:len(*c)-1]
	}
	return nil
}

// shown is how many steps a line names.
const shown = 4

// line says who has changed what, and how.
func (c changes) line(who, command string) string {
	steps := make([]string, 0, shown+1)
	for _, s := range c[:min(len(c), shown)] {
		steps = append(steps, s.String())
	}
	if more := len(c) - shown; more > 0 {
		steps = append(steps, fmt.Sprintf("and %d more", more))
	}
	return cli.Visible(logtext.Changed.With(who, strconv.Quote(command), strings.Join(steps, "; ")))
}

// LogChanges writes to the log of this machine what a command that succeeded has changed in its kernel.
// Nothing depends on it: a machine without a log works as well.
func (env *Env) LogChanges() {
	if len(env.changed) == 0 || env.Root != "/" {
		return
	}
	who, command := person(), strings.Join(append([]string{filepath.Base(os.Args[0])}, os.Args[1:]...), " ")
	line := env.changed.line(who, command)
	fields := map[string]string{"SYSLOG_IDENTIFIER": "o2cb_ctl", "O2CB_EVENT": "change", "O2CB_CLUSTER": env.changed[0].Cluster, "O2CB_USER": who, "O2CB_COMMAND": command}
	if journal.Send(line, journal.PriNotice, fields) == nil {
		return
	}
	if log, err := syslog.New(syslog.LOG_DAEMON|syslog.LOG_NOTICE, "o2cb_ctl"); err == nil {
		_ = log.Notice(line)
		_ = log.Close()
	}
}

// person returns the name of the user who has logged in, also through sudo and su. At boot that is root.
func person() string {
	if name := os.Getenv("SUDO_USER"); name != "" {
		return name
	}
	id := strconv.Itoa(os.Getuid())
	const noLogin = "4294967295" // the loginuid of a process outside any login
	if login, err := smallfile.Read("/proc/self/loginuid"); err == nil && login != noLogin {
		id = login
	}
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return "user " + id
}
