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

// NewLog returns the log of a daemon, which writes its lines to standard error. If that is systemd's journal, the
// fields of an entry become fields of the journal, as for journalctl O2CB_GROUP=web.
//
// The log passes each write to do, which may run it at once or queue it: see [Later].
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

// Queue holds writes to a receiver that may block. The journal can wait for a disk that in turn waits for this
// program, so a direct write could deadlock.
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
		priority = journal.PriCrit // the levels panic and fatal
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

// groupOf returns the group of services that a message of clinit is about, or "". The group's name begins the
// message: "group web: …", "group web is …", or "web.nginx.12 …" for a process.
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

// systemJournal is the hook that writes to systemd's journal in its native protocol. Only then does journald sync a
// critical message to the disk at once, together with all earlier ones. A reset of the node loses what is not
// synced.
type systemJournal struct {
	name      string
	send      func(message string, priority journal.Priority, fields map[string]string) error
	otherwise logrus.Hook // the fallback for a machine without a journal
}

func (*systemJournal) Levels() []logrus.Level { return logrus.AllLevels }

func (s *systemJournal) Fire(e *logrus.Entry) error {
	priority := journal.PriInfo
	if e.Level <= logrus.WarnLevel {
		priority = journal.PriWarning
	}
	// Do not set SYSLOG_FACILITY. journald would count it as a part of the priority, and would not sync at once.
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

// systemLog is the hook of logrus for syslog(3). It connects on first use, because the system log may start later
// than this program. Its writer reconnects by itself after the log was restarted.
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
			return nil // syslog does not run yet, so there is no place to report that
		}
		s.hook = hook
	}
	return s.hook.Fire(e)
}
