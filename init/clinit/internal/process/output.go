// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/lastmessage"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// This file directs the output of a command to a log file or to the journal. It also finds the command's last
// message, which explains a failure in the status.

// Output is the destination of a line's output. It is never a pipe to the daemon, which would break
// when the daemon exits.
type Output struct {
	Log     string // a file to append to; may be empty
	Journal bool   // use systemd's journal if Log is empty
}

// redirect sets the standard streams of this process. Without a log or a journal it keeps the daemon's output.
func (o Output) redirect(name string) error {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	defer null.Close()
	if err := unix.Dup3(int(null.Fd()), 0, 0); err != nil {
		return err
	}
	out, err := o.open(name)
	if err != nil || out == nil {
		return err
	}
	defer out.Close()
	for fd := 1; fd <= 2; fd++ {
		if err := unix.Dup3(int(out.Fd()), fd, 0); err != nil {
			return err
		}
	}
	return nil
}

// open opens the destination of a line's output. It returns nil for the daemon's own output.
func (o Output) open(name string) (out *os.File, err error) {
	switch {
	case o.Log != "":
		// O_NONBLOCK: the open of a FIFO would wait for a reader.
		out, err = os.OpenFile(o.Log, os.O_WRONLY|os.O_CREATE|os.O_APPEND|unix.O_NONBLOCK, 0o640)
		if err == nil {
			err = unix.SetNonblock(int(out.Fd()), false)
		}
	case o.Journal:
		out, err = journalStream(name)
	}
	if err != nil {
		return nil, fmt.Errorf("the output of %s: %w", name, err)
	}
	return out, nil
}

// journalStream opens a stream to the journal, with name as its identifier.
func journalStream(name string) (*os.File, error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: unitfile.JournalSocket, Net: "unix"})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	// Identifier, unit, priority (info), whether lines may begin with a priority, and
	// three times whether to forward: src/journal/journald-stream.c of systemd.
	if _, err := fmt.Fprintf(conn, "%s\n\n6\n1\n0\n0\n0\n", name); err != nil {
		return nil, err
	}
	out, err := conn.File()
	if err != nil {
		return nil, err
	}
	return out, unix.SetNonblock(int(out.Fd()), false)
}

// Listener is an optional interface of an Events value. Said receives the last message of a command before Ended
// is called. That happens if the Command has Listen set, or if it has Explain set and fails.
type Listener interface{ Said(id ID, text string) }

// outputTail reads the output of a command and keeps its end. The reading goroutine owns text until it closes
// done.
type outputTail struct {
	pipe *os.File
	text []byte
	done chan struct{}
}

// captureOutput returns an outputTail and the pipe to which the command must write.
func captureOutput() (*outputTail, *os.File, error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	l := &outputTail{pipe: from, done: make(chan struct{})}
	go func() {
		defer close(l.done)
		for part := make([]byte, 4096); ; {
			n, err := from.Read(part)
			l.add(part[:n])
			if err != nil {
				return
			}
		}
	}()
	return l, to, nil
}

// add appends output, and discards all but its end.
func (l *outputTail) add(part []byte) {
	l.text = append(l.text, part...)
	l.text = l.text[max(0, len(l.text)-2*lastmessage.MaxLength):]
}

// lastLine stops reading and returns the last line. It does not wait for background processes that keep the pipe
// open.
func (l *outputTail) lastLine() string {
	const drainTime = 50 * time.Millisecond // to read what is still in the pipe
	_ = l.pipe.SetReadDeadline(time.Now().Add(drainTime))
	<-l.done
	if raw, err := l.pipe.SyscallConn(); err == nil { // a busy machine may not have run the reader in time
		_ = raw.Control(func(fd uintptr) {
			part := make([]byte, 16*os.Getpagesize()) // as much as a pipe holds
			if n, err := unix.Read(int(fd), part); err == nil {
				l.add(part[:n])
			}
		})
	}
	_ = l.pipe.Close()
	return lastmessage.Line(string(l.text))
}

// explain tells a Listener why a command has failed, by passing on its last message. log is the command's log file,
// or nil if this daemon has not opened it.
func (p *Place) explain(c Command, log *os.File, status int, events Events) {
	const tick = 10 * time.Millisecond // the unit of mainProcess.start
	listener, ok := events.(Listener)
	// The last message of a killed command does not explain its exit.
	killed := slices.Contains([]unix.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGKILL}, unix.Signal(status-bySignal))
	p.mu.Lock()
	stopped := p.stopping[c.ID] != nil
	p.mu.Unlock()
	failedByItself := status > 0 && !killed && !stopped
	switch main, err := readMain(p.file(c.ID, "pid")); {
	case !ok || !c.Explain || !failedByItself:
		// No explanation is wanted, or there is no failure to explain.
	case log != nil:
		listener.Said(c.ID, lastmessage.File(log))
	case c.Output.Log != "":
		listener.Said(c.ID, "see "+c.Output.Log)
	// A daemon without cgroups usually lacks root, and cannot read the journal.
	case c.Output.Journal && err == nil && p.Cgroup != "":
		started := time.Duration(main.start) * tick
		listener.Said(c.ID, lastmessage.Journal("SYSLOG_IDENTIFIER="+c.name(), started, "see journalctl -t "+c.name()))
	}
}
