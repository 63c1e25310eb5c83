// SPDX-License-Identifier: Apache-2.0

package front

import (
	"errors"
	"fmt"
	"io"
	"log/syslog"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/journal"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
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

// Explain prints all errors of an invalid configuration or settings file, and returns an error that says what to
// do. It returns any other error unchanged. permissive says that the user has already given --permissive.
func Explain(w io.Writer, err error, permissive bool) error {
	if e, ok := errors.AsType[*conf.InvalidError](err); ok {
		return explain(w, err, "configuration", e.Findings, !permissive && e.Findings.ErrPermissive() == nil)
	}
	if e, ok := errors.AsType[*cluster.InvalidError](err); ok {
		return explain(w, err, "settings file", e.Findings, !permissive && e.Findings.ErrPermissive() == nil)
	}
	return err
}

// explain implements Explain. file is the kind of file, and permissiveHelps says that --permissive would accept it.
func explain[F fmt.Stringer](w io.Writer, err error, file string, findings []F, permissiveHelps bool) error {
	_ = cli.PrintFindings(w, findings)
	fix := "fix the file"
	if permissiveHelps {
		fix += ", or accept it this time with --permissive"
	}
	return cli.Reworded(fmt.Sprintf("the %s has %s, and nothing was changed: %s", file, cli.Plural(len(findings), "error"), fix), err)
}

// Comparison describes how the configuration of another node compares with this node's.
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

// Progress is a line on a terminal that shows how long a wait has taken. If the output is not a terminal, it prints
// nothing.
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
	if elapsed > 2*expected { // the estimate is useless by now, and a message has explained the wait
		fmt.Fprintf(p.w, "\r\x1b[K%s … %.0f s", p.what, elapsed.Seconds())
		return
	}
	fmt.Fprintf(p.w, "\r\x1b[K%s … %.0f s of about %.0f s", p.what, elapsed.Seconds(), expected.Seconds())
}

// showRegions redraws the line for heartbeat regions that start concurrently. It clears the line when all have
// finished.
func (p Progress) showRegions(regions []heartbeat.Progress) {
	var done int
	var slowest heartbeat.Progress // the region with the most time left
	for _, r := range regions {
		switch r.Phase {
		case heartbeat.Waiting, heartbeat.Starting:
			if left(r) >= left(slowest) {
				slowest = r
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
	p.Show(slowest.Elapsed, slowest.Expected)
}

// left returns the time that the start of a region is still expected to take.
func left(r heartbeat.Progress) time.Duration { return max(0, r.Expected-r.Elapsed) }

// Clear erases the line.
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

// shown is the maximum number of steps that a line of the log names.
const shown = 4

// line returns the line for the log: the user, the command and its first steps.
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

// logChanges writes to the system log what the command has changed in the kernel.
func (env *Env) logChanges() {
	if len(env.changed) == 0 || env.Root != "/" {
		return
	}
	who := person()
	command := strings.Join(append([]string{filepath.Base(os.Args[0])}, os.Args[1:]...), " ")
	line := env.changed.line(who, command)
	SystemLog(line, map[string]string{
		"O2CB_EVENT":   "change",
		"O2CB_CLUSTER": env.changed[0].Cluster,
		"O2CB_USER":    who,
		"O2CB_COMMAND": command,
	})
}

// SystemLog writes a line to the journal, with further fields, or else to syslog. It ignores errors, because a machine
// without a log must work too.
func SystemLog(line string, more map[string]string) {
	fields := map[string]string{"SYSLOG_IDENTIFIER": "o2cb_ctl"}
	maps.Copy(fields, more)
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
