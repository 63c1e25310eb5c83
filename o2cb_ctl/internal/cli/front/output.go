// SPDX-License-Identifier: Apache-2.0

package front

import (
	"errors"
	"fmt"
	"io"
	"log/syslog"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/journal"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// PrintWarnings prints findings that did not stop a verb.
func PrintWarnings[F fmt.Stringer](w io.Writer, findings []F) {
	for _, finding := range findings {
		cli.Printf(w, "o2cb_ctl: %s\n", finding)
	}
}

// Explain prints all that is wrong with a refused file, and returns an error that says
// what to do. Every other error stays as it is.
func Explain(w io.Writer, err error, permissive bool) error {
	if e, ok := errors.AsType[*conf.InvalidError](err); ok {
		return explain(w, err, "configuration", e.Findings, !permissive && e.Findings.ErrPermissive() == nil)
	}
	if e, ok := errors.AsType[*cluster.InvalidError](err); ok {
		return explain(w, err, "settings file", e.Findings, !permissive && e.Findings.ErrPermissive() == nil)
	}
	return err
}

// explain prints the errors of a file, which --permissive passes over or not.
func explain[F fmt.Stringer](w io.Writer, err error, file string, findings []F, passable bool) error {
	_ = cli.PrintFindings(w, findings)
	fix := "fix the file"
	if passable {
		fix += ", or accept it this time with --permissive"
	}
	return cli.Reworded(fmt.Sprintf("the %s has %s, and nothing was changed: %s", file, cli.Plural(len(findings), "error"), fix), err)
}

// Comparison says how one node's configuration compares.
func Comparison(p libo2cb.Peer) string {
	switch p.State {
	case libo2cb.PeerSame:
		return "same configuration"
	case libo2cb.PeerUnknown:
		return "unknown: " + p.Reason
	}
	parts := make([]string, len(p.Differences))
	for i, d := range p.Differences {
		parts[i] = d.String()
	}
	text := "differs: " + strings.Join(parts, "; ")
	if p.Reason != "" {
		text += " (" + p.Reason + ")"
	}
	return text
}

// Progress is a line on a terminal that shows how long a wait has taken. On
// anything else it is nothing.
type Progress struct {
	w    io.Writer
	what string
}

// NewProgress returns a line that says what is waited for.
func NewProgress(w io.Writer, what string) Progress {
	if !cli.MovesCursor(w) {
		w = io.Discard
	}
	return Progress{w, what}
}

// Show redraws the line.
func (p Progress) Show(elapsed, expected time.Duration) {
	if elapsed > 2*expected { // a message has named the wait
		fmt.Fprintf(p.w, "\r\x1b[K%s … %.0f s", p.what, elapsed.Seconds())
		return
	}
	fmt.Fprintf(p.w, "\r\x1b[K%s … %.0f s of about %.0f s", p.what, elapsed.Seconds(), expected.Seconds())
}

// showRegions redraws the line for regions that start side by side, and takes
// it away when none of them is under way any more.
func (p Progress) showRegions(regions []heartbeat.Progress) {
	var done int
	var last heartbeat.Progress // the one that takes longest
	for _, r := range regions {
		switch r.Phase {
		case heartbeat.Waiting, heartbeat.Starting:
			if left(r) >= left(last) {
				last = r
			}
		default:
			done++
		}
	}
	if done == len(regions) {
		p.Clear()
		return
	}
	p.what = fmt.Sprintf("starting heartbeat: %d of %d regions run", done, len(regions))
	p.Show(last.Elapsed, last.Expected)
}

// left is how long a region has to go.
func left(r heartbeat.Progress) time.Duration { return max(0, r.Expected-r.Elapsed) }

// Clear takes the line away.
func (p Progress) Clear() {
	fmt.Fprint(p.w, "\r\x1b[K")
}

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

// logChanges writes to the log of this machine what a command that succeeded has changed in its kernel.
// Nothing depends on it: a machine without a log works as well.
func (env *Env) logChanges() {
	if len(env.changed) == 0 || env.Root != "/" {
		return
	}
	who := person()
	command := strings.Join(append([]string{filepath.Base(os.Args[0])}, os.Args[1:]...), " ")
	line := env.changed.line(who, command)
	fields := map[string]string{
		"SYSLOG_IDENTIFIER": "o2cb_ctl",
		"O2CB_EVENT":        "change",
		"O2CB_CLUSTER":      env.changed[0].Cluster,
		"O2CB_USER":         who,
		"O2CB_COMMAND":      command,
	}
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
