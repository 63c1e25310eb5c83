// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// lead MOUNT HOW owns the lease "r", says so, and ends as HOW says when its input ends: by exit, or not
// at all. Without "run" in HOW the lease does not pass on.
func lead(args []string) error {
	d, err := libo2dlm.JoinAsChild(context.Background(), domain, args[0])
	if err != nil {
		return err
	}
	l := d.Lease("r", quickly)
	work := func(ctx context.Context) error {
		fmt.Println("leads")
		_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
		if strings.Contains(args[1], "exit") {
			os.Exit(0)
		}
		<-ctx.Done()
		return nil
	}
	if strings.Contains(args[1], "run") {
		return l.Run(context.Background(), nil, work)
	}
	if err := l.Campaign(context.Background(), nil); err != nil {
		return err
	}
	return work(context.Background())
}

// leader starts one, and returns it when it leads.
func leader(t *testing.T, mount, how string) *exec.Cmd {
	t.Helper()
	cmd := program(t, "lead", mount, how)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "leads\n" {
		t.Fatalf("the leader says %q, %v", line, err)
	}
	if strings.Contains(how, "exit") {
		in.Close()
	}
	return cmd
}

// agentOf returns the process that makes the leader's requests, 0 if there is none.
func agentOf(t *testing.T, leader *exec.Cmd) int {
	t.Helper()
	all, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range all {
		stat, err := os.ReadFile(path)
		if err != nil {
			continue // it has ended
		}
		fields := strings.Fields(string(stat[strings.LastIndex(string(stat), ")")+1:]))
		if fields[1] == strconv.Itoa(leader.Process.Pid) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			return pid
		}
	}
	return 0
}

// hasOpen reports whether a process has a file open.
func hasOpen(pid int, file string) bool {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, link := range links {
		if target, err := os.Readlink(link); err == nil && target == file {
			return true
		}
	}
	return false
}

// The lease of a process that has ended passes on if it was declared so. On dlmfs another node can have
// it as soon as its file is removed, and not before.
func TestLeaseOfDeadProcess(t *testing.T) {
	for _, test := range []struct {
		how       string
		killAgent bool
		passesOn  bool
	}{
		{how: "run, killed", passesOn: true},
		{how: "run, exit", passesOn: true},
		{how: "run, killed after its agent", killAgent: true, passesOn: true},
		{how: "campaign, killed"},
		{how: "campaign, exit"},
	} {
		t.Run(test.how, func(t *testing.T) {
			mount, run := newMount(t), t.TempDir()
			libo2dlm.SetRun(t.Setenv, run)
			file := filepath.Join(mount, domain, "r")
			cmd := leader(t, mount, test.how)
			next := joinAgentNode(t, mount, t.TempDir()).Lease("r", quickly)
			if test.killAgent {
				first := agentOf(t, cmd)
				if err := syscall.Kill(first, syscall.SIGKILL); err != nil {
					t.Fatal(err)
				}
				eventually(t, "another agent has the lease in custody", func() bool {
					next := agentOf(t, cmd)
					return next != first && hasOpen(next, file)
				})
			}
			if !strings.Contains(test.how, "exit") {
				if err := cmd.Process.Kill(); err != nil {
					t.Fatal(err)
				}
			}
			_ = cmd.Wait()
			ended := time.Now()
			gone := func() bool {
				_, err := os.Lstat(file)
				return errors.Is(err, os.ErrNotExist)
			}
			if test.passesOn {
				eventually(t, "the lease's file is removed", gone)
				t.Logf("given up %v after the end", time.Since(ended))
				eventually(t, "the guard's file is removed, so that other nodes see no owner", func() bool {
					_, err := os.Lstat(file + ".alive")
					return errors.Is(err, os.ErrNotExist)
				})
			} else if time.Sleep(20 * quickly.Poll); gone() {
				t.Error("the lease has passed on, and what its owner has started may still run")
			}
			if r, err := next.Record(t.Context()); !test.passesOn && (err != nil || r.Token == 0) {
				t.Errorf("the record of the dead owner: %+v, %v", r, err)
			}
			campaign(t, next, "next")
			if left := next.Left(); (left == libo2dlm.LeftNothing) != test.passesOn {
				t.Errorf("the next owner finds %d", left)
			}
			resign(t, next)
		})
	}
}

// A program that cannot be started as an agent is told so, instead of campaigning for ever.
func TestLeaseOfMuteAgent(t *testing.T) {
	mount := newMount(t)
	d, err := libo2dlm.JoinNode(t.Context(), domain, mount, t.TempDir(), libo2dlm.JoinOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	libo2dlm.Mute(t.Setenv)
	err = d.Lease("r", quickly).Campaign(t.Context(), nil)
	if err == nil || errors.Is(err, libo2dlm.ErrBusy) || !strings.Contains(err.Error(), "before main") {
		t.Errorf("Campaign returned %v", err)
	}
}
