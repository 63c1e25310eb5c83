// SPDX-License-Identifier: Apache-2.0

package programs

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// An appender is a shell that has opened a log for appending, and runs commands with that redirection.
type appender struct {
	process *lab.Process
	input   io.Writer
}

// openLog opens a new log on both nodes, before either writes to it.
func openLog(t *testing.T, c *lab.Cluster, redirection string) (path string, appenders []appender) {
	path = strings.TrimSpace(c.Node(0).MustRun("mktemp", "-p", mountPoint).Stdout)
	for _, n := range c.Nodes() {
		commands, input := io.Pipe()
		script := `exec 9>&1 ` + redirection + path + `; echo opened >&9
			while read -r command; do eval "$command" </dev/null; echo "status $?" >&9; done`
		process := n.Start(lab.Command{Args: []string{"dash", "-c", script}, Stdin: commands})
		t.Cleanup(func() {
			input.Close()
			process.Wait()
		})
		process.WaitLine("opened")
		appenders = append(appenders, appender{process, input})
	}
	return path, appenders
}

func (a appender) start(command string) { fmt.Fprintln(a.input, command) }

func (a appender) expect(t *testing.T, status int) {
	t.Helper()
	if got, want := a.process.WaitLine("status "), fmt.Sprint("status ", status); strings.TrimSpace(got) != want {
		t.Errorf("%s, want %s\n%s", got, want, a.process.Stderr())
	}
}

// echo returns a command that writes a line to the descriptor of a redirection. Unlike /bin/echo, the echo of dash
// does not call fstat, which would hide the fault.
func echo(redirection, line string) string {
	descriptor := map[string]string{">>": "1", "2>>": "2", "3>>": "3"}[redirection]
	return fmt.Sprintf(`dash -c "echo %s >&%s"`, line, descriptor)
}

func expectLines(t *testing.T, c *lab.Cluster, path string, want int) {
	t.Helper()
	text := c.Node(0).MustRun("cat", path).Stdout
	distinct := map[string]bool{}
	for line := range strings.Lines(text) {
		distinct[line] = true
	}
	if len(distinct) != want || strings.Count(text, "\n") != want {
		t.Errorf("the log has %d different lines, want %d:\n%s", len(distinct), want, text)
	}
}

func testAppends(t *testing.T, c *lab.Cluster) {
	lines, periods := 10, 3
	if rig.Soaking() {
		lines, periods = 200, 10
	}
	for _, redirection := range []string{">>", "2>>", "3>>"} {
		for _, option := range []string{"", "--no-fork"} {
			t.Run(redirection+option, func(t *testing.T) { testLockedAppends(t, c, redirection, option, lines) })
		}
	}
	t.Run("once", func(t *testing.T) { testAppendsOnce(t, c, periods) })
	t.Run("message", func(t *testing.T) { testAppendedMessage(t, c) })
}

// testLockedAppends lets both nodes append lines at the same time, each under the lock.
func testLockedAppends(t *testing.T, c *lab.Cluster, redirection, option string, lines int) {
	path, appenders := openLog(t, c, redirection)
	for node, a := range appenders {
		job := echo(redirection, fmt.Sprintf("line $i of node%d", node))
		a.start(fmt.Sprintf("for i in $(seq %d); do o2cb_ctl lock %s jobs log %s; done", lines, option, job))
	}
	for _, a := range appenders {
		a.expect(t, 0)
	}
	expectLines(t, c, path, 2*lines)
}

// testAppendsOnce lets the nodes win the periods in turn.
func testAppendsOnce(t *testing.T, c *lab.Cluster, periods int) {
	path, appenders := openLog(t, c, ">>")
	for period := range periods {
		a := appenders[period%2]
		a.start(fmt.Sprintf(`sleep 1.1; period=%d o2cb_ctl lock --once=1s jobs periodic dash -c 'echo period $period'`, period))
		a.expect(t, 0)
	}
	expectLines(t, c, path, periods)
}

// testAppendedMessage: a message without the lock goes to the system log, because it could overwrite the holder's line.
// A message under the lock goes to the file.
func testAppendedMessage(t *testing.T, c *lab.Cluster) {
	path, appenders := openLog(t, c, "2>>")
	holder, waiter := appenders[0], appenders[1]
	syslog := c.Node(1).Start(lab.Command{Args: []string{"perl", "-MIO::Socket::UNIX", "-e", receiveLog}})
	syslog.WaitLine("listening")
	holder.start(`o2cb_ctl lock jobs busy dash -c 'echo holder >&2; echo written >&9; until [ -e /tmp/release ]; do sleep 0.1; done'`)
	holder.process.WaitLine("written")
	waiter.start("o2cb_ctl lock --no-such-flag jobs busy true")
	waiter.expect(t, 64)
	waiter.start("o2cb_ctl lock --timeout 0.2 jobs busy true")
	waiter.expect(t, 1)
	syslog.WaitLine("not granted within")
	c.Node(0).MustRun("touch", "/tmp/release")
	holder.expect(t, 0)
	waiter.start("o2cb_ctl lock jobs busy /no/such/job")
	waiter.expect(t, 127)
	expectLines(t, c, path, 2)
	if text := c.Node(0).MustRun("cat", path).Stdout; !strings.Contains(text, "/no/such/job") {
		t.Errorf("the log lacks the message about the missing job:\n%s", text)
	}
}

// receiveLog is a system log that prints its messages, and ends after that of a timeout.
const receiveLog = `$| = 1; $log = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => "/dev/log") or die $!; print "listening\n";
	do { $log->recv($_, 4096); print } until /not granted/; unlink "/dev/log"`
