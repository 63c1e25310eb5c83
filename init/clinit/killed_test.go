// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"
)

// Variables that make the test binary a daemon, and kill it at a line of its log. It
// writes one before each act and at each change of a group.
const (
	daemonEnv = "CLINIT_TEST_DAEMON"
	killEnv   = "CLINIT_TEST_KILL"
)

// countdown kills this process at a write.
type countdown int

func (c *countdown) Write(p []byte) (int, error) {
	if *c--; *c == 0 {
		_ = unix.Kill(os.Getpid(), unix.SIGKILL)
	}
	return os.Stderr.Write(p)
}

// playDaemon is a daemon of TestKilled.
func playDaemon(dir string) {
	left, _ := strconv.Atoi(os.Getenv(killEnv))
	at := countdown(left)
	log := logrus.New()
	log.SetLevel(logrus.DebugLevel)
	log.SetOutput(&at)
	if err := Run(context.Background(), Config{Table: filepath.Join(dir, "cltab"), Dir: filepath.Join(dir, "run"), Sessions: true, Log: log}); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// mortal is a daemon that kills itself at a given point, and its successors.
type mortal struct {
	*rig
	log    *os.File
	daemon *exec.Cmd
	deaths int
}

// launch starts a daemon that dies at that line of its log; 0: never.
func (m *mortal) launch(at int) {
	m.t.Helper()
	m.client.Config.restartTimeout = time.Nanosecond // insist starts the next daemon
	m.daemon = exec.Command("/proc/self/exe")
	m.daemon.Env = append(os.Environ(), daemonEnv+"="+filepath.Dir(m.config.Table), killEnv+"="+strconv.Itoa(at))
	m.daemon.Stdout, m.daemon.Stderr = m.log, m.log
	if err := m.daemon.Start(); err != nil {
		m.t.Fatal(err)
	}
}

// insist repeats a request until a daemon has answered it, and replaces one that died.
func (m *mortal) insist(do func() error) {
	m.t.Helper()
	for began := time.Now(); time.Since(began) < testTimeout; time.Sleep(10 * time.Millisecond) {
		err := do()
		if !errors.Is(err, ErrNoDaemon) {
			if err != nil {
				m.t.Fatal(err)
			}
			return
		}
		var status unix.WaitStatus
		if pid, _ := unix.Wait4(m.daemon.Process.Pid, &status, unix.WNOHANG, nil); pid > 0 {
			if !status.Signaled() {
				m.t.Fatalf("the daemon ended with status %d", status.ExitStatus())
			}
			m.deaths++
			m.launch(0)
		}
	}
	m.t.Fatal("no daemon answers")
}

func (m *mortal) bring(level string, want State) {
	m.t.Helper()
	m.insist(func() error { return m.client.Tell(m.context(), "web", level) })
	m.insist(func() error {
		got, err := m.client.Wait(m.context(), "web", level)
		if err == nil && got != want {
			err = fmt.Errorf("level %s is %s, want %s", level, got, want)
		}
		return err
	})
}

// TestKilled kills the daemon at each step of a start, a change of the table and a stop.
// The next one goes on: nothing runs twice, nothing is lost, the process that belongs to
// both levels stays the same, and tests keep their status.
func TestKilled(t *testing.T) {
	t.Parallel()
	const sideBySide = 8  // they wait most of the time
	var last atomic.Int32 // a step that none has reached
	for first := 1; last.Load() == 0 && first < 100 && !t.Failed(); first += sideBySide {
		t.Run(fmt.Sprint("from step ", first), func(t *testing.T) {
			for at := first; at < first+sideBySide; at++ {
				t.Run(fmt.Sprint(at), func(t *testing.T) {
					t.Parallel()
					if !killedAt(t, at) {
						last.Store(int32(at))
					}
				})
			}
		})
	}
	if at := last.Load(); at < 15 {
		t.Errorf("only %d steps were tried", at)
	}
}

// killedAt reports whether a daemon has died at that step.
func killedAt(t *testing.T, at int) bool {
	const table = `web:stay:1,2:respawn:echo $$ >> DIR/stay; exec sleep 1000
web:one:1,:wait:echo one >> DIR/out; exit 3
web:two:2,:test:echo two >> DIR/out; exit 3
`
	m := &mortal{rig: newRig(t, table)}
	var err error
	if m.log, err = os.Create(filepath.Join(filepath.Dir(m.config.Table), "log")); err != nil {
		t.Fatal(err)
	}
	defer m.log.Close()
	m.launch(at)
	m.bring("1", Failed) // the wait line
	m.bring("2", Failed)
	m.write(table + "web:three:2,:wait:echo three >> DIR/out\n")
	m.insist(func() error { return m.client.Reread(m.context()) })
	m.bring("2", Failed)
	m.await("stay", "")
	m.bring("0", Done)
	if got := m.file("out"); got != "one\ntwo\nthree" {
		t.Errorf("the lines ran as %q\n%s", got, m.file("log"))
	}
	stay := m.file("stay")
	if _, err := os.Stat("/proc/" + stay); err == nil || strings.Contains(stay, "\n") {
		t.Errorf("the process that stays was %q, and is there: %v\n%s", stay, err == nil, m.file("log"))
	}
	m.insist(func() error { return m.client.Shutdown(m.context()) })
	if err := m.daemon.Wait(); err != nil && m.daemon.ProcessState != nil && m.daemon.ProcessState.ExitCode() > 0 {
		t.Errorf("the last daemon: %v", err)
	}
	return m.deaths > 0
}
