// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// TestConsole opens the console on a terminal, and leaves the terminal as it was.
func TestConsole(t *testing.T) {
	openConsole(t, t.TempDir(), "no cluster")

	root := onlineMachine(t)
	report := `{"time": "2999-01-01T00:00:00Z", "pid": 1, "groups": [{"name": "web", "level": "run", "state": "FAILED", "trouble": "its disk is full"}]}`
	if err := errors.Join(os.MkdirAll(root+"/run/clinit", 0o755), os.WriteFile(root+"/run/clinit/report.json", []byte(report), 0o644)); err != nil {
		t.Fatal(err)
	}
	openConsole(t, root, "down")
}

// openConsole waits until the console of a machine shows a text, and closes it.
func openConsole(t *testing.T, root, text string) {
	t.Helper()
	keyboard, terminal := fixture.Terminal(t)
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}); err != nil {
		t.Fatal(err)
	}
	before, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "o2cb_ctl", "--root", root, "console")
	cmd.Env = append(os.Environ(), "TERM=xterm")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	readUpTo(t, bufio.NewReader(keyboard), text)
	if _, err := io.WriteString(keyboard, "q"); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, keyboard) }()
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	after, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	if err != nil || *after != *before {
		t.Errorf("the terminal is now %+v, %v; it was %+v", after, err, before)
	}
}

// TestInitAsks types the answers of init. The disk is none, so nothing is changed.
func TestInitAsks(t *testing.T) {
	keyboard, terminal := fixture.Terminal(t)
	cmd := exec.CommandContext(t.Context(), "o2cb_ctl", "init")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	screen := bufio.NewReader(keyboard)
	for _, c := range []struct{ question, answer string }{
		{"Name of the cluster [web]: ", "\n"},
		{"Host names of the other machines, with spaces between them: ", "\n"},
		{"The disk that all machines share: ", "/dev/null\n"},
		{"Where to mount it [/srv/data]: ", "\n"},
	} {
		readUpTo(t, screen, c.question)
		if _, err := io.WriteString(keyboard, c.answer); err != nil {
			t.Fatal(err)
		}
	}
	readUpTo(t, screen, "Nothing was changed")
	go func() { _, _ = io.Copy(io.Discard, screen) }()
	if exit, is := errors.AsType[*exec.ExitError](cmd.Wait()); !is || exit.ExitCode() != 1 {
		t.Errorf("it ended with %v", exit)
	}
}
