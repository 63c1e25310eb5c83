// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// Each call means the same lock by a text as by Name of that text, which programs of earlier releases use.
func TestAnyTextIsAName(t *testing.T) {
	if got := libo2dlm.Name("customer/4711"); got != "customer_4711~ecf1a0765586f687" {
		t.Errorf("the name has changed to %q", got)
	}
	for _, text := range []string{".", "..", ".gate.a", "$RECOVERY", "customer/4711", "/", "../x", "a\x00b", strings.Repeat("n", 32)} {
		ctx, mount, name := t.Context(), newMount(t), libo2dlm.Name(text)
		d, other := join(t, mount, libo2dlm.JoinOptions{}), join(t, mount, libo2dlm.JoinOptions{})
		want := func(call string, got, want error) {
			t.Helper()
			if !errors.Is(got, want) {
				t.Fatalf("%s of %q returned %v, want %v", call, text, got, want)
			}
		}

		h := lock(t, d, text)
		_, err := other.TryLock(name, exc)
		want("TryLock of the name", err, libo2dlm.ErrBusy)
		_, err = other.TryLock(text, exc)
		want("TryLock", err, libo2dlm.ErrBusy)
		_, err = other.TryLockContext(ctx, text, exc)
		want("TryLockContext", err, libo2dlm.ErrBusy)
		want("Mutex.Try", other.Mutex(text, nil).Try(exc), libo2dlm.ErrBusy)
		files, err := h.Disown()
		want("Disown", err, nil)
		h, err = d.Adopt(text, files)
		want("Adopt", err, nil)
		release(t, h)
		if libo2dlm.Gate(text) != libo2dlm.Gate(name) {
			t.Errorf("%q and %q have different gates", text, name)
		}

		for i, job := range []string{text, name} {
			if first, err := d.Once(ctx, job, 1); first != (i == 0) || err != nil {
				t.Errorf("Once of %q returned %v, %v", job, first, err)
			}
		}
	}
}

func TestAnyTextNamesALease(t *testing.T) {
	const text = "mail/sender"
	mount, name := newMount(t), libo2dlm.Name(text)
	d, other := join(t, mount, libo2dlm.JoinOptions{}), join(t, mount, libo2dlm.JoinOptions{})
	lease := d.Lease(text, nil)
	if err := lease.Campaign(t.Context(), []byte("me")); err != nil {
		t.Fatal(err)
	}
	if owned, err := other.Lease(name, nil).Try(nil); owned || err != nil {
		t.Errorf("a second owner: %v, %v", owned, err)
	}
	if err := lease.Resign(t.Context()); err != nil {
		t.Error(err)
	}

	permit, err := d.Semaphore(text, 1).TryAcquire()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Semaphore(name, 1).TryAcquire(); !errors.Is(err, libo2dlm.ErrBusy) {
		t.Errorf("a second permit: %v", err)
	}
	if err := permit.Release(); err != nil {
		t.Error(err)
	}
}

func TestRemoveByText(t *testing.T) {
	const text = "customer/4711"
	mount := newMount(t)
	d := join(t, mount, libo2dlm.JoinOptions{})
	release(t, lock(t, d, text))
	if err := d.Remove(text); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(mount, domain, libo2dlm.Name(text))); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file after Remove: %v", err)
	}
}
