// SPDX-License-Identifier: Apache-2.0

package process

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestMain(m *testing.M) {
	os.Exit(m.Run())
}

// ear collects what it hears.
type ear chan string

func (e ear) Started(ID, int)                   { e <- "started" }
func (e ear) Ended(_ ID, status int, left bool) { e <- fmt.Sprint("ended ", status, " ", left) }
func (e ear) Emptied(ID)                        { e <- "emptied" }
func (e ear) Lost(ID)                           { e <- "lost" }
func (e ear) Failed(_ ID, err error)            { e <- "failed: " + err.Error() }

func (e ear) expect(t *testing.T, want ...string) {
	t.Helper()
	for _, w := range want {
		select {
		case got := <-e:
			if !strings.HasPrefix(got, w) {
				t.Fatalf("heard %q, want %q", got, w)
			}
		case <-time.After(time.Minute):
			t.Fatalf("waited a minute for %q", w)
		}
	}
}

func command(text string, hold bool, log string) Command {
	return Command{ID: ID{"web", "a", 1}, Text: text, Hold: hold, Output: Output{Log: log}, Env: []string{"CLINIT_GROUP=web"}}
}

func TestCommand(t *testing.T) {
	for _, c := range []struct {
		text   string
		hold   bool
		output string
		heard  string
	}{
		{"exit 3", false, "", "ended 3 false"},
		{"exit 3", true, "", "ended 3 false"},
		{"echo out; echo err >&2; echo $CLINIT_GROUP$CLINIT_SPEC$NOTIFY_SOCKET", true, "out\nerr\nweb\n", "ended 0 false"},
		{"/no/such/program", false, "", "ended 127 false"},
		{"kill -9 $$", true, "", "ended 137 false"},
		{"sleep 100 &", true, "", "ended 0 true"},
		// A pipe that nobody reads ends its writer.
		{"yes | head -n 1; trap", false, "y\n", "ended 0 false"},
	} {
		dir := t.TempDir()
		log := filepath.Join(dir, "log")
		own, err := os.Executable()
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("NOTIFY_SOCKET", "/nowhere")
		p, heard := Sessions(dir, own), make(ear, 9)
		cmd := command(c.text, c.hold, log)
		p.Start(cmd, heard)
		heard.expect(t, "started", c.heard)
		text, err := os.ReadFile(log)
		if got := string(text); err != nil || c.output != "" && got != c.output {
			t.Errorf("%s: output %q, %v", c.text, got, err)
		}
		if strings.HasSuffix(c.heard, "true") {
			p.Signal(cmd.ID, unix.SIGTERM, false, heard)
			heard.expect(t, "emptied")
		}
		p.Forget(cmd.ID)
		if files, _ := filepath.Glob(filepath.Join(dir, "web*")); len(files) > 0 {
			t.Errorf("%s: left %q", c.text, files)
		}
	}
}

func TestStop(t *testing.T) {
	own, _ := os.Executable()
	p, heard := Sessions(t.TempDir(), own), make(ear, 9)
	for _, hold := range []bool{false, true} {
		deaf := command("trap '' INT TERM; while :; do sleep 0.1; done", hold, "")
		p.Start(deaf, heard)
		p.Signal(deaf.ID, unix.SIGINT, false, heard) // while it starts
		heard.expect(t, "started")
		p.Signal(deaf.ID, unix.SIGTERM, false, heard)
		p.Signal(deaf.ID, unix.SIGKILL, false, heard)
		got := []string{<-heard, <-heard}
		if s := strings.Join(got, ","); !strings.Contains(s, "emptied") || !strings.Contains(s, "ended") {
			t.Errorf("heard %q", got)
		}
		p.Forget(deaf.ID)
	}
}

// TestIgnored: a daemon that a script has started in the background ignores SIGINT, and its
// lines do not.
func TestIgnored(t *testing.T) {
	signal.Ignore(unix.SIGINT, unix.SIGHUP)
	defer signal.Reset(unix.SIGINT, unix.SIGHUP)
	own, _ := os.Executable()
	dir := t.TempDir()
	p, heard := Sessions(dir, own), make(ear, 9)
	for _, hold := range []bool{false, true} {
		up := fmt.Sprint(dir, "/up", hold)
		run := command("touch "+up+"; exec sleep 1000", hold, "")
		p.Start(run, heard)
		heard.expect(t, "started")
		for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(time.Millisecond) {
			if _, err := os.Stat(up); err == nil {
				break
			}
		}
		p.Signal(run.ID, unix.SIGINT, false, heard)
		got := []string{<-heard, <-heard}
		if s := strings.Join(got, ","); !strings.Contains(s, "emptied") || !strings.Contains(s, "ended 130") {
			t.Errorf("heard %q", got)
		}
		p.Forget(run.ID)
	}
}

// TestAdopt: another daemon finds a run that goes on, one that has ended, and none.
func TestAdopt(t *testing.T) {
	dir := t.TempDir()
	own, _ := os.Executable()
	first, gone := Sessions(dir, own), make(ear, 9)
	run := command("while ! test -e "+dir+"/go; do sleep 0.05; done; exit 7", true, "")
	first.Start(run, gone)
	gone.expect(t, "started")

	second, heard := Sessions(dir, own), make(ear, 9)
	second.Adopt(run.ID, false, heard)
	heard.expect(t, "started")
	if err := os.WriteFile(dir+"/go", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	heard.expect(t, "ended")

	second.Adopt(ID{"web", "never", 3}, false, heard)
	heard.expect(t, "lost")
}

// TestStopBeforeStart: a stop removes the cgroup of a run that has not entered it yet. That is no failure of the line.
func TestStopBeforeStart(t *testing.T) {
	dir := t.TempDir()
	own, _ := os.Executable()
	// The helper begins when the stop is over. A directory is enough for a cgroup that no process enters.
	slow := fmt.Sprintf("#!/bin/sh\nuntil test -e %[1]s/go; do sleep 0.01; done\nPATH=%[1]s exec %s\n", dir, HelperName)
	if err := errors.Join(os.WriteFile(dir+"/slow", []byte(slow), 0o755), os.Symlink(own, dir+"/"+HelperName)); err != nil {
		t.Fatal(err)
	}
	p, heard := Sessions(dir, dir+"/slow"), make(ear, 9)
	p.Cgroup = dir
	run := command("true", false, "")
	p.Start(run, heard)
	pending := p.starting[run.ID]
	p.Signal(run.ID, unix.SIGINT, false, heard)
	heard.expect(t, "emptied")
	if err := os.WriteFile(dir+"/go", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	<-pending.done

	// Without a stop, a start that fails is reported.
	other := make(ear, 9)
	p.helper = dir + "/missing"
	p.Start(run, other)
	other.expect(t, "failed: ", "ended 126")
	if len(heard) > 0 {
		t.Errorf("after the stop: %s", <-heard)
	}
}

// TestShortage: a fork that fails for lack of memory or processes is repeated, and any other failure is not.
func TestShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, results := range [][]error{{unix.ENOMEM, unix.EAGAIN, unix.EMFILE, unix.ENOENT}, {unix.EACCES}} {
			calls := 0
			_, _ = retry(func() (*os.Process, error) {
				calls++
				return nil, &os.PathError{Op: "fork/exec", Err: results[calls-1]}
			})
			if calls != len(results) {
				t.Errorf("%v: %d calls", results, calls)
			}
		}
		if _, err := retry(func() (int, error) { return 0, unix.ENOMEM }); !errors.Is(err, unix.ENOMEM) {
			t.Errorf("an endless shortage: %v", err)
		}
	})
}

// TestCgroupRemoved: a line starts although systemd has removed its empty cgroup. A directory plays the cgroup.
func TestCgroupRemoved(t *testing.T) {
	own, _ := os.Executable()
	p, heard := Sessions(t.TempDir(), own), make(ear, 9)
	p.Cgroup = t.TempDir()
	cmd := command("true", true, "")
	p.Start(cmd, heard)
	_ = os.Remove(p.cgroup(cmd.ID)) // it fails if the line was quicker
	heard.expect(t, "started", "ended 0")
}
