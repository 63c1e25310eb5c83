// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"errors"
	"maps"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// joiners are the kinds of processes.
var joiners = map[string]joiner{"directory": join, "node": joinNode, "container": joinContainer, "sandbox": joinSandbox}

func joinersWithout(name string) map[string]joiner {
	rest := maps.Clone(joiners)
	delete(rest, name)
	return rest
}

// A lock that was passed to a command is free when both have released it.
func TestPass(t *testing.T) {
	for name, join := range joiners {
		t.Run(name, func(t *testing.T) {
			mount := newMount(t)
			d, other := join(t, mount, libo2dlm.JoinOptions{}), join(t, mount, libo2dlm.JoinOptions{})
			h := lock(t, d, "r")
			job := exec.Command("cat")
			end, err := job.StdinPipe()
			if err == nil {
				err = errors.Join(h.Pass(job), job.Start())
			}
			if err != nil {
				t.Fatal(err)
			}
			if err := h.Pass(job); err == nil {
				t.Error("passed to a command that runs")
			}
			release(t, h)
			if _, err := other.TryLock("r", exc); !errors.Is(err, libo2dlm.ErrBusy) {
				t.Errorf("beside the command: %v", err)
			}
			end.Close()
			if err := job.Wait(); err != nil {
				t.Error(err)
			}
			release(t, lock(t, other, "r"))
		})
	}
}

// A lock moves to another process without becoming free.
func TestDisownAndAdopt(t *testing.T) {
	// Adopt knows a foreign claim file by its device, which in joinContainer is that of the locks.
	for name, join := range joinersWithout("container") {
		t.Run(name, func(t *testing.T) {
			mount := newMount(t)
			d, other := join(t, mount, libo2dlm.JoinOptions{}), join(t, mount, libo2dlm.JoinOptions{})
			for _, level := range []libo2dlm.Level{exc, shared} {
				h := lockAt(t, d, "r", level)
				files, err := h.Disown()
				if err != nil {
					t.Fatal(err)
				}
				if err := h.Release(); !errors.Is(err, libo2dlm.ErrReleased) {
					t.Errorf("Release after Disown returned %v", err)
				}
				if _, err := d.TryLock("r", exc); !errors.Is(err, libo2dlm.ErrBusy) {
					t.Errorf("TryLock beside the files returned %v", err)
				}
				eventually(t, "the request has ended", func() bool { return d.Requests() == 0 })
				adopted, err := other.Adopt("r", files)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := d.TryLock("r", exc); !errors.Is(err, libo2dlm.ErrBusy) {
					t.Errorf("TryLock beside the new holder returned %v", err)
				}
				eventually(t, "the request has ended", func() bool { return d.Requests() == 0 })
				release(t, adopted)
			}
			release(t, lock(t, d, "r"))
		})
	}
}

// The files of one lock are not taken for another one.
func TestAdoptAnother(t *testing.T) {
	for name, join := range joiners {
		t.Run(name, func(t *testing.T) {
			mount := newMount(t)
			d := join(t, mount, libo2dlm.JoinOptions{})
			release(t, lock(t, d, "y"))
			files, err := lock(t, d, "x").Disown()
			if err != nil {
				t.Fatal(err)
			}
			for _, wrong := range []string{"y", "z"} {
				if _, err := d.Adopt(wrong, files); err == nil {
					t.Errorf("the files of x are taken for %s", wrong)
				}
			}
			h, err := d.Adopt("x", files)
			if err != nil {
				t.Fatal(err)
			}
			release(t, h)
		})
	}
}

// A name of any text is a resource's, and another one for another text.
func TestName(t *testing.T) {
	d := join(t, newMount(t), libo2dlm.JoinOptions{})
	seen := map[string]string{}
	for _, text := range []string{"", "a", "a/b", "a_b", ".hidden", "$x", "a~b", "github.com/o2cb-go/o2cb/libo2dlm.Name", "github.com/o2cb-go/o2cb/libo2dlm.Gate",
		"ä", "\xff", "\x00", "ein sehr langer Name mit Ümläuten überall", "1234567890123456789012345678901"} {
		name := libo2dlm.Name(text)
		release(t, lock(t, d, name))
		if other, ok := seen[name]; ok {
			t.Errorf("%q and %q are both %q", text, other, name)
		}
		if seen[name] = text; libo2dlm.Name(name) != name && len(text) < 15 && name == text {
			t.Errorf("the name of %q changes", name)
		}
	}
	for _, text := range []string{"a", "nightly backup", "1234567890123456789012345678901"} {
		if got := libo2dlm.Name(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

// A Disown that fails leaves the hold valid, so that Release still frees the lock.
func TestDisownWithFullTable(t *testing.T) {
	mount := newMount(t)
	d, other := joinNode(t, mount, libo2dlm.JoinOptions{}), joinNode(t, mount, libo2dlm.JoinOptions{})
	h := lock(t, d, "r")
	eventually(t, "the request has ended", func() bool { return d.Requests() == 0 })
	eventually(t, "the hold has closed its gate", d.FlagsAreSettled)
	restore := fillDescriptors(t, 0)
	_, err := h.Disown()
	restore()
	if !errors.Is(err, unix.EMFILE) {
		t.Fatalf("Disown returned %v, want EMFILE", err)
	}
	if _, err := other.TryLock("r", exc); !errors.Is(err, libo2dlm.ErrBusy) {
		t.Errorf("TryLock after the failed Disown returned %v", err)
	}
	release(t, h)
	release(t, lock(t, other, "r"))
}

// An adopted hold has the level and the exclusion that a conversion has given it.
func TestAdoptConverted(t *testing.T) {
	eachJoiner(t, func(t *testing.T, join joiner, mount string) {
		d, other := join(t, mount, libo2dlm.JoinOptions{}), join(t, mount, libo2dlm.JoinOptions{})
		handOver := func(level libo2dlm.Level, convert func(*libo2dlm.Hold) error) *libo2dlm.Hold {
			h := lockAt(t, d, "r", level)
			eventually(t, "the hold is converted", func() bool { return convert(h) == nil && d.Requests() == 0 })
			files, err := h.Disown()
			if err == nil {
				h, err = d.Adopt("r", files)
			}
			if err != nil {
				t.Fatal(err)
			}
			return h
		}
		downgraded := handOver(exc, (*libo2dlm.Hold).Downgrade)
		release(t, lockAt(t, other, "r", shared))
		if downgraded.SetValue(nil) == nil {
			t.Error("a downgraded hold can write after Adopt")
		}
		eventually(t, "the adopted hold is upgraded", func() bool { return downgraded.TryUpgrade() == nil })
		release(t, downgraded)

		upgraded := handOver(shared, (*libo2dlm.Hold).TryUpgrade)
		if err := tryOnce(other, shared); !errors.Is(err, libo2dlm.ErrBusy) {
			t.Errorf("a try beside an upgraded hold returned %v after Adopt", err)
		}
		if err := upgraded.SetValue(nil); err != nil {
			t.Error(err)
		}
		release(t, upgraded)
	})
}
