// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
)

// reasonPrefix begins the line in which an agent says why it has failed.
const reasonPrefix = "ocf-exit-reason:"

// maxLine is the length at which a line is cut.
const maxLine = 64 << 10

// secretName matches the names of parameters whose values are removed from an agent's output.
var secretName = lazy.Regexp(`(?i)pass|pwd|secret|token|credential|key$`)

// output forwards an agent's output with the passwords removed, and keeps the reason for a failure. In run, a
// goroutine owns it until the command has exited.
type output struct {
	to        io.Writer
	secrets   []string // the values to remove, longest first
	pending   []byte   // a line that has not ended
	reason    string   // from the last line with reasonPrefix
	lastError string   // from the last line with "ERROR: ", for an agent that gives no reason
}

// newOutput returns the output of an agent with that environment.
func newOutput(to io.Writer, env []string) *output {
	o := &output{to: to}
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		name, isParameter := strings.CutPrefix(name, parameterPrefix)
		mayBeSecret := isParameter && value != "" && !isBoolean(value)
		if mayBeSecret && secretName().MatchString(name) {
			o.secrets = append(o.secrets, value)
		}
	}
	slices.SortFunc(o.secrets, func(a, b string) int { return len(b) - len(a) }) // one may be part of another
	return o
}

// Write implements io.Writer. It never fails: a full log must not break the agent's pipe.
func (o *output) Write(text []byte) (int, error) {
	for part := range bytes.Lines(text) {
		o.pending = append(o.pending, part...)
		if part[len(part)-1] == '\n' || len(o.pending) >= maxLine {
			o.flush()
		}
	}
	return len(text), nil
}

// flush forwards the pending line without its secrets, and remembers it if it explains a failure.
func (o *output) flush() {
	line := string(o.pending)
	o.pending = o.pending[:0]
	for _, secret := range o.secrets {
		line = strings.ReplaceAll(line, secret, "***")
	}
	line = strings.TrimSpace(line)
	if reason, is := strings.CutPrefix(line, reasonPrefix); is {
		o.reason, line = strings.TrimSpace(reason), reason
	} else if _, text, is := strings.Cut(line, "ERROR: "); is {
		o.lastError = text
	}
	if line != "" {
		fmt.Fprintln(o.to, line)
	}
}

// failureReason returns the agent's reason for a failure, if it has given one.
func (o *output) failureReason() string { return cmp.Or(o.reason, o.lastError) }

// run runs a command and reads its output until it ends. A daemon that it has started may keep the pipe open.
func (o *output) run(cmd *exec.Cmd) error {
	from, to, err := os.Pipe()
	if err != nil {
		return err
	}
	defer from.Close()
	cmd.Stdout, cmd.Stderr = to, to
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(o, from)
	}()
	err = cmd.Run()
	_ = to.Close()
	// Do not wait for the end of the pipe, which a daemon may keep open. Interrupt the goroutine, and then read once
	// what is still buffered.
	_ = from.SetReadDeadline(time.Now())
	<-copied
	if raw, err := from.SyscallConn(); err == nil { // the rest is in the pipe
		_ = raw.Control(func(fd uintptr) {
			rest := make([]byte, 16*os.Getpagesize()) // as much as a pipe holds
			if n, err := unix.Read(int(fd), rest); err == nil {
				_, _ = o.Write(rest[:n])
			}
		})
	}
	o.flush()
	return err
}
