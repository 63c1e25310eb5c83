// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

const day = 24 * time.Hour

func onceRequest(now time.Time, period time.Duration, argv ...string) *lockRequest {
	return &lockRequest{Once: front.Wait{Duration: period, Given: true}, Run: newOnceRun(now, period, argv), Mount: libo2dlm.DefaultMount}
}

func TestJudge(t *testing.T) {
	now := time.Date(2027, 1, 15, 2, 0, 54, 0, time.UTC)
	const run, skip, clock, other = "", "nothing is left", "If the recorded time is still in the future, type on every node: o2cb_ctl lock --reset-once cron 'my job'", "a different command"
	const later = "not run for the period that began at"
	for name, test := range map[string]struct {
		period, ran, seen time.Duration // ran and seen are relative to now
		command, want     string
	}{
		"yesterday":                   {time.Minute, -day, -day, "backup", run},
		"yesterday, another command":  {time.Minute, -day, -day, "dump", run},
		"this minute":                 {time.Minute, -50 * time.Second, 0, "backup", skip},
		"this minute, another":        {time.Minute, 0, 0, "dump", other},
		"a clock six seconds ahead":   {time.Minute, 6 * time.Second, 0, "backup", later},
		"overtaken while it waited":   {time.Minute, 3 * time.Minute, 3 * time.Minute, "backup", later},
		"two minutes ahead":           {time.Minute, 2 * time.Minute, 0, "backup", clock},
		"two weeks ahead":             {time.Minute, 14 * day, 0, "backup", clock},
		"tomorrow":                    {day, day, 0, "backup", clock},
		"today, but seen yesterday":   {day, 0, -day, "backup", clock},
		"today, seen before midnight": {day, 0, -2*time.Hour - 5*time.Minute, "backup", skip},
	} {
		last := newOnceRun(now.Add(test.ran), test.period, []string{test.command})
		err := onceRequest(now, test.period, "backup").checkDue(last, now.Add(test.seen), "cron", "my job")
		if (err == nil) != (test.want == run) || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
	}
}

// onceNode is a node with its own copies of records, in a plain directory.
type onceNode struct {
	t             *testing.T
	mount, copies string
}

func (n onceNode) disk() string { return n.copies + "-disk" }

// reboot empties the node's /run.
func (n onceNode) reboot() {
	if err := errors.Join(os.RemoveAll(n.copies), os.Mkdir(n.copies, 0o755)); err != nil {
		n.t.Fatal(err)
	}
}

func (n onceNode) join() *libo2dlm.Domain {
	d, err := libo2dlm.Join(n.t.Context(), "cron", &libo2dlm.JoinOptions{Mount: n.mount, SingleNode: true})
	if err != nil {
		n.t.Fatal(err)
	}
	return d
}

// ask runs a command whose start returns started.
func (n onceNode) ask(now time.Time, started error) error {
	d := n.join()
	defer d.Close()
	r := onceRequest(now, day, "backup")
	r.Copies = n.copies
	r.DiskCopies = n.disk()
	permit, files, err := r.acquirePermit(n.t.Context(), d, "cron", "job")
	if err != nil {
		return err
	}
	for _, f := range files {
		fd, err := unix.Dup(int(f.Fd()))
		if err := errors.Join(err, f.Close()); err != nil {
			n.t.Fatal(err)
		}
		permit.descriptors = append(permit.descriptors, fd)
	}
	return permit.use(func() error { return started })
}

func (n onceNode) want(what string, got, want error) {
	n.t.Helper()
	if !errors.Is(got, want) {
		n.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestOnceRecord(t *testing.T) {
	mount, now := t.TempDir(), time.Now()
	a, b := onceNode{t, mount, t.TempDir()}, onceNode{t, mount, t.TempDir()}
	a.want("a command that cannot start", a.ask(now, os.ErrNotExist), os.ErrNotExist)
	a.want("the next caller", b.ask(now, nil), nil)
	a.want("after the run", a.ask(now, nil), errDone)
	lose := func() {
		if err := os.Truncate(filepath.Join(mount, "cron", "job.once"), 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range []onceNode{a, b} {
		lose()
		n.want("after the record was lost", n.ask(now, nil), errDone)
		lose()
		n.reboot()
		n.want("after a reboot", n.ask(now, nil), errDone)
	}
	a.want("the next period", a.ask(now.Add(day), nil), nil)
}

// A reset on one node does not reach the copy of another. If that copy comes back, all callers say so.
func TestOnceRestoredAfterReset(t *testing.T) {
	mount, now := t.TempDir(), time.Now()
	a, b := onceNode{t, mount, t.TempDir()}, onceNode{t, mount, t.TempDir()}
	reset := func(n onceNode) {
		d := n.join()
		defer d.Close()
		n.want("the reset", (&lockRequest{Copies: n.copies, DiskCopies: n.disk()}).resetRecord(t.Context(), d, "cron", "job"), errDone)
	}
	lose := func() {
		if err := os.Truncate(filepath.Join(mount, "cron", "job.once"), 0); err != nil {
			t.Fatal(err)
		}
	}
	a.want("the run", a.ask(now, nil), nil)
	reset(b)
	lose()
	for _, n := range []onceNode{a, b, a} {
		err := n.ask(now, nil)
		if text, _ := errors.AsType[notice](err); !strings.Contains(string(text), "restored it from its copy") {
			t.Errorf("a skip that rests on a copy: got %v", err)
		}
	}
	reset(a)
	reset(b)
	lose()
	a.reboot()
	a.want("after a reset on every node", a.ask(now, nil), nil)
	if text, ok := errors.AsType[notice](b.ask(now, nil)); ok {
		t.Errorf("an ordinary skip prints %q", text)
	}
}

// Released programs call Domain.Once. Each kind of program skips a period that the other has used.
func TestOnceBesideReleased(t *testing.T) {
	n, now := onceNode{t: t, mount: t.TempDir()}, time.Now()
	d := n.join()
	defer d.Close()
	released := func(now time.Time, want bool) {
		t.Helper()
		if first, err := d.Once(t.Context(), "job.once", newOnceRun(now, day, nil).Period); first != want || err != nil {
			t.Errorf("the released program gets %v, %v", first, err)
		}
	}
	n.want("yesterday", n.ask(now.Add(-day), nil), nil)
	released(now.Add(-day), false)
	released(now, true)
	n.want("today", n.ask(now, nil), errDone)
}
