// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"bytes"
	"testing"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// TestReleasedSharing: the library keeps no slice and no options of its caller, and returns none of its own.
// Released programs reuse their buffers, and the compiler would notice no change.
func TestReleasedSharing(t *testing.T) {
	ctx := t.Context()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	// check overwrites the argument of set and each result of get.
	check := func(name string, set func([]byte) error, get func() ([]byte, error)) {
		t.Helper()
		buffer := []byte(name)
		must(set(buffer))
		if string(buffer) != name {
			t.Errorf("%s has changed its argument to %q", name, buffer)
		}
		for _, what := range []string{"argument", "result"} {
			clear(buffer)
			var err error
			if buffer, err = get(); err != nil || !bytes.HasPrefix(buffer, []byte(name)) {
				t.Errorf("%s shares its %s with the caller: got %q, %v", name, what, buffer, err)
			}
		}
	}

	joinOptions := libo2dlm.JoinOptions{Mount: newMount(t), SingleNode: true}
	d, err := libo2dlm.Join(ctx, domain, &joinOptions)
	must(err)
	defer d.Close()
	joinOptions.Mount = "/nonexistent"

	h := lock(t, d, "value")
	check("Hold.SetValue", h.SetValue, h.Value)
	release(t, h)
	h = lock(t, d, "raw")
	check("Hold.SetRawValue", h.SetRawValue, h.RawValue)
	release(t, h)

	mutexOptions := libo2dlm.MutexOptions{}
	m := d.Mutex("mutex", &mutexOptions)
	if mutexOptions != (libo2dlm.MutexOptions{}) {
		t.Errorf("Mutex has changed its options to %+v", mutexOptions)
	}
	must(m.Lock(ctx))
	check("Mutex.SetValue", m.SetValue, m.Value)
	m.Unlock()

	leaseOptions := libo2dlm.LeaseOptions{}
	l := d.Lease("lease", &leaseOptions)
	leaseOptions.PassOn = true
	owner := func() ([]byte, error) { o, err := l.Owner(ctx); return o.Info, err }
	record := func() ([]byte, error) { o, err := l.Record(ctx); return o.Info, err }
	check("Lease.Campaign", func(p []byte) error { return l.Campaign(ctx, p) }, owner)
	if l.PassesOn() {
		t.Error("Lease shares its options with the caller")
	}
	check("Lease.Proclaim", func(p []byte) error { return l.Proclaim(ctx, p) }, record)
	must(l.Resign(ctx))
	check("Lease.Try", func(p []byte) error {
		for {
			if owned, err := l.Try(p); owned || err != nil { // a busy machine can exceed its time limit
				return err
			}
		}
	}, owner)
	must(l.Resign(ctx))
}
