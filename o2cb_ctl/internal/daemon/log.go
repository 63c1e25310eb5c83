// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"io"
	"log/syslog"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/sirupsen/logrus"
	syslogger "github.com/sirupsen/logrus/hooks/syslog"
)

// NewLog returns the log of a daemon, which writes its lines to standard error. If that is systemd's
// journal, programs find the facts of a line in fields: journalctl O2CB_GROUP=web.
// do runs each function that writes a line: see [Later].
func NewLog(name string, stderr io.Writer, do func(write func())) *logrus.Logger {
	isJournal, _ := journal.StderrIsJournalStream() // after an error it is not
	log := logrus.New()
	log.SetOutput(io.Discard) // the hook writes
	log.SetFormatter(&logrus.TextFormatter{DisableTimestamp: isJournal, DisableColors: true})
	hook := &lineHook{name: name, stderr: stderr, do: do}
	if isJournal {
		hook.send = journal.Send
	}
	log.AddHook(hook)
	return log
}

// Queue holds writes to a receiver that may block: the journal can wait for a disk that waits for this program.
type Queue chan func()

// Later returns a queue whose writes run in the background, in order.
func Later() Queue {
	q := make(Queue, 4096)
	go func() {
		for write := range q {
			write()
		}
	}()
	return q
}

// Add queues a write, or drops it if the queue is full.
func (q Queue) Add(write func()) {
	select {
	case q <- write:
	default:
	}
}

// Flush waits up to five seconds for the queued writes. Call it before the program exits.
func (q Queue) Flush() {
	done := make(chan struct{})
	q.Add(func() { close(done) })
	select {
	case <-done:
	case <-time.After(5 * time.Second):
	}
}

// lineHook writes each entry in the journal's own protocol, because a stream of lines has no fields.
// Without a journal it writes the line alone.
type lineHook struct {
	name   string
	stderr io.Writer
	do     func(write func())
	send   func(message string, priority journal.Priority, fields map[string]string) error // nil without a journal
}

func (*lineHook) Levels() []logrus.Level { return logrus.AllLevels }

var priorities = map[logrus.Level]journal.Priority{
	logrus.ErrorLevel: journal.PriErr, logrus.WarnLevel: journal.PriWarning, logrus.InfoLevel: journal.PriInfo,
	logrus.DebugLevel: journal.PriDebug, logrus.TraceLevel: journal.PriDebug,
}

// Fire implements [logrus.Hook].
func (h *lineHook) Fire(e *logrus.Entry) error {
	line, err := e.Bytes()
	if err != nil {
		return err
	}
	priority, known := priorities[e.Level]
	if !known {
		priority = journal.PriCrit
	}
	fields := Fields(h.name, e.Data)
	if group := groupOf(e.Message); group != "" {
		fields["O2CB_GROUP"] = group
	}
	h.do(func() {
		if h.send == nil || h.send(strings.TrimSuffix(string(line), "\n"), priority, fields) != nil {
			_, _ = h.stderr.Write(line) // there is no other place to report it
		}
	})
	return nil
}

// Fields returns the fields that the journal gets with a line of a program.
func Fields(program string, facts logrus.Fields) map[string]string {
	fields := map[string]string{"SYSLOG_IDENTIFIER": program}
	for name, value := range facts {
		fields["O2CB_"+strings.ToUpper(name)] = fmt.Sprint(value)
	}
	return fields
}

// groupOf returns the group that a message of clinit is about. It comes first: "group web: …", "group web
// is …", or "web.nginx.12 …" for a process.
func groupOf(message string) string {
	first, rest, _ := strings.Cut(message, " ")
	if first == "group" {
		name, _, _ := strings.Cut(rest, " ")
		return strings.TrimSuffix(name, ":")
	}
	parts := strings.Split(strings.TrimSuffix(first, ":"), ".")
	if len(parts) == 3 && strings.Trim(parts[2], "0123456789") == "" {
		return parts[0]
	}
	return ""
}

// SystemLog returns a logger that writes to this machine's log and to w. A line has only its message,
// as scripts expect from the C program o2hbmonitor.
func SystemLog(name string, w io.Writer) *logrus.Logger {
	return newLog(w, &systemJournal{name: name, send: journal.Send, otherwise: &systemLog{name: name}})
}

func newLog(w io.Writer, hook logrus.Hook) *logrus.Logger {
	log := logrus.New()
	log.SetOutput(w)
	log.SetFormatter(bare{})
	log.AddHook(hook)
	return log
}

// systemJournal is the hook for systemd's journal in its own protocol. Only by that does journald write a
// critical message to the disk at once, and with it all that came before: a reset takes the rest.
type systemJournal struct {
	name      string
	send      func(message string, priority journal.Priority, fields map[string]string) error
	otherwise logrus.Hook // where there is no journal
}

func (*systemJournal) Levels() []logrus.Level { return logrus.AllLevels }

func (s *systemJournal) Fire(e *logrus.Entry) error {
	priority := journal.PriInfo
	if e.Level <= logrus.WarnLevel {
		priority = journal.PriWarning
	}
	// Not SYSLOG_FACILITY: journald counts it as a part of the priority, and does not write at once.
	fields := Fields(s.name, e.Data)
	if e.Data["critical"] == true {
		priority = journal.PriCrit
	}
	if s.send(e.Message, priority, fields) == nil {
		return nil
	}
	return s.otherwise.Fire(e)
}

// bare formats an entry as its message.
type bare struct{}

func (bare) Format(e *logrus.Entry) ([]byte, error) { return append([]byte(e.Message), '\n'), nil }

// systemLog is the hook of logrus for syslog(3), which connects when it is first
// needed: the system log may come up later than the monitor. Its writer connects
// again by itself when the log was restarted.
type systemLog struct {
	name             string
	network, address string // as log/syslog.Dial takes them; empty for this machine's
	hook             *syslogger.SyslogHook
}

func (*systemLog) Levels() []logrus.Level { return logrus.AllLevels }

func (s *systemLog) Fire(e *logrus.Entry) error {
	if s.hook == nil {
		hook, err := syslogger.NewSyslogHook(s.network, s.address, syslog.LOG_DAEMON|syslog.LOG_INFO, s.name)
		if err != nil {
			return nil // there is none yet, and nobody to tell
		}
		s.hook = hook
	}
	return s.hook.Fire(e)
}
