// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// TestForceAsks takes a cluster down at a terminal, and thinks better of it.
func TestForceAsks(t *testing.T) {
	for _, verb := range []string{"offline", "unload"} {
		t.Run(verb, func(t *testing.T) {
			root := onlineMachine(t)
			keyboard, terminal := fixture.Terminal(t)
			cmd := exec.CommandContext(t.Context(), "o2cb_ctl", "--root", root, verb, "--force")
			cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
			cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true, Setctty: true}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			_ = terminal.Close()
			screen := bufio.NewReader(keyboard)
			shown := readUpTo(t, screen, "Do it? (y/n) [n]: ")
			for _, step := range []string{"terminate process 4711000 (writer)", "remove cluster web"} {
				if !strings.Contains(shown, step) {
					t.Errorf("no %q before the question:\n%s", step, shown)
				}
			}
			if _, err := io.WriteString(keyboard, "\n"); err != nil {
				t.Fatal(err)
			}
			readUpTo(t, screen, "o2cb_ctl: nothing was changed\r\n")
			if err := cmd.Wait(); err == nil {
				t.Error("a refusal is a success")
			}
			if _, err := os.Stat(filepath.Join(root, "run")); err == nil {
				t.Error("it began before it asked")
			}
		})
	}
}

// TestTimeout waits for another change of the cluster no longer than it may.
func TestTimeout(t *testing.T) {
	root := onlineMachine(t)
	lock := filepath.Join(root, "run/o2cb/lock")
	if err := os.MkdirAll(filepath.Dir(lock), 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(lock)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	for timeout, says := range map[string]string{
		"0.1": "the time is up; --timeout 100ms has expired\n",
		"0":   "o2cb_ctl: --timeout 0s: the time must be more than 0\n",
	} {
		var out, errs bytes.Buffer
		status := runVerbs(t.Context(), []string{"--root", root, "offline", "--timeout", timeout}, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
		if status != 1 || !strings.HasSuffix(errs.String(), says) {
			t.Errorf("--timeout %s: status %d, %q", timeout, status, errs.String())
		}
	}
}
