// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// fakeSoftdog is a machine that has only a watchdog, on the clock of package synctest.
type fakeSoftdog struct {
	host.System
	fires                      time.Time // zero while it is stopped
	open                       bool
	openErr, startErr, stopErr error
	delay                      time.Duration // of the next start
}

func (d *fakeSoftdog) Now() time.Time { return time.Now() }
func (d *fakeSoftdog) Close()         { d.open = false }

func (d *fakeSoftdog) OpenWatchdog(context.Context) (host.Watchdog, error) {
	if d.openErr != nil {
		return nil, d.openErr
	}
	d.open = true
	if d.fires.IsZero() {
		d.fires = time.Now().Add(time.Minute)
	}
	return d, nil
}

func (d *fakeSoftdog) Start(timeout time.Duration) error {
	time.Sleep(d.delay)
	d.delay = 0
	if d.startErr == nil {
		d.fires = time.Now().Add(timeout)
	}
	return d.startErr
}

func (d *fakeSoftdog) Stop() error {
	if d.stopErr == nil {
		d.fires = time.Time{}
	}
	return d.stopErr
}

func withSoftdog(t *testing.T, name string, test func(*testing.T, *fakeSoftdog, *softdog)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := new(fakeSoftdog)
			m := host.Machine{System: d, Root: t.TempDir()}
			if err := os.MkdirAll(m.Path(host.RunDir), 0o755); err != nil {
				t.Fatal(err)
			}
			test(t, d, newSoftdog(t.Context(), m))
		})
	})
}

// openSoftdog does what the first two rounds do.
func openSoftdog(t *testing.T, b *softdog, wanted bool) (usable bool) {
	b.prepare(t.Context(), wanted)
	synctest.Wait()
	return b.prepare(t.Context(), wanted)
}

// A promise may leave only if softdog, and the next service, would keep it.
func TestArm(t *testing.T) {
	for name, tt := range map[string]struct {
		softdog         fakeSoftdog
		noFolder        bool
		usable, promise bool
	}{
		"all works":                  {usable: true, promise: true},
		"the call is delayed":        {softdog: fakeSoftdog{delay: 2 * time.Second}, usable: true, promise: true},
		"softdog cannot be opened":   {softdog: fakeSoftdog{openErr: unix.EBUSY}},
		"softdog cannot be started":  {softdog: fakeSoftdog{startErr: unix.EIO}, usable: true},
		"the record cannot be saved": {noFolder: true, usable: true},
	} {
		withSoftdog(t, name, func(t *testing.T, d *fakeSoftdog, b *softdog) {
			*d = tt.softdog
			if tt.noFolder {
				if err := os.Remove(b.Path(host.RunDir)); err != nil {
					t.Fatal(err)
				}
			}
			if got := openSoftdog(t, b, true); got != tt.usable {
				t.Errorf("usable: %t", got)
			}
			deadline := time.Now().Add(timeout)
			if got := b.arm(deadline, timeout, []int{2}); got != tt.promise || b.prepare(t.Context(), true) != tt.promise {
				t.Errorf("a promise may be sent: %t", got)
			}
			if tt.promise && !d.fires.Equal(deadline) {
				t.Errorf("softdog fires %v after the deadline", d.fires.Sub(deadline))
			}
		})
	}
}

func TestNextServiceInheritsPromises(t *testing.T) {
	for name, tt := range map[string]struct {
		then    func(*testing.T, *softdog, time.Time)
		found   bool
		nodes   int
		timeout time.Duration
	}{
		"one promise":   {func(*testing.T, *softdog, time.Time) {}, true, 1, timeout},
		"a second node": {func(_ *testing.T, b *softdog, at time.Time) { b.arm(at, timeout, []int{2, 3}) }, true, 2, timeout},
		"a new timeout": {func(_ *testing.T, b *softdog, at time.Time) { b.arm(at, 2*timeout, []int{2}) }, true, 1, 2 * timeout},
		"it has ended":  {then: func(_ *testing.T, b *softdog, _ time.Time) { b.disarm() }},
		"it was made again": {func(_ *testing.T, b *softdog, at time.Time) {
			b.disarm()
			b.arm(at, timeout, []int{2})
		}, true, 1, timeout},
		"another boot": {then: func(t *testing.T, b *softdog, _ time.Time) {
			fixture.Write(t, b.Root, map[string]string{"proc/sys/kernel/random/boot_id": "new"})
		}},
	} {
		withSoftdog(t, name, func(t *testing.T, _ *fakeSoftdog, b *softdog) {
			deadline := time.Now().Add(timeout)
			openSoftdog(t, b, true)
			b.arm(deadline, timeout, []int{2})
			time.Sleep(time.Second)
			tt.then(t, b, deadline)
			synctest.Wait()
			next := newSoftdog(t.Context(), b.Machine)
			got, found := next.inherit()
			if found != tt.found {
				t.Fatalf("found: %t", found)
			}
			if found && (!got.Equal(deadline) || len(next.saved.Nodes) != tt.nodes || next.saved.Timeout != tt.timeout) {
				t.Errorf("it inherits %+v until %v", next.saved, got)
			}
			if usable := openSoftdog(t, next, false); usable != tt.found {
				t.Errorf("with the setting off, softdog is open: %t", usable)
			}
		})
	}
}

// A softdog that is closed while it runs resets the machine.
func TestSoftdogStopsBeforeClose(t *testing.T) {
	withSoftdog(t, "the service ends", func(t *testing.T, d *fakeSoftdog, b *softdog) {
		b.prepare(t.Context(), true)
		synctest.Wait()
		if b.mayExit() {
			t.Error("the service may end while it opens softdog")
		}
		b.prepare(t.Context(), false)
		if !d.open || b.mayExit() {
			t.Error("softdog was closed while it runs")
		}
		b.disarm()
		b.prepare(t.Context(), false)
		if d.open || !d.fires.IsZero() || !b.mayExit() {
			t.Errorf("softdog is %+v", d)
		}
	})
	withSoftdog(t, "it cannot be stopped", func(t *testing.T, d *fakeSoftdog, b *softdog) {
		d.stopErr = unix.EBUSY
		openSoftdog(t, b, true)
		b.disarm()
		if b.prepare(t.Context(), true) || !d.open || !b.mayExit() {
			t.Errorf("softdog is %+v", d)
		}
	})
	for name, promised := range map[string]bool{"a killed service has promised": true, "another program runs softdog": false} {
		withSoftdog(t, name, func(t *testing.T, d *fakeSoftdog, b *softdog) {
			openSoftdog(t, b, true)
			if promised {
				b.arm(time.Now().Add(timeout), timeout, []int{2})
			}
			synctest.Wait()
			Disarm(t.Context(), b.Machine)
			if stopped := d.fires.IsZero(); stopped != promised {
				t.Errorf("stopped: %t", stopped)
			}
		})
	}
}

func TestSoftdogIsLeftAlone(t *testing.T) {
	withSoftdog(t, "after the deadline", func(t *testing.T, d *fakeSoftdog, b *softdog) {
		deadline := time.Now().Add(timeout)
		openSoftdog(t, b, true)
		b.arm(deadline, timeout, []int{2})
		time.Sleep(timeout)
		d.startErr = unix.EINVAL // as for a timeout of 0
		if !b.arm(deadline, timeout, []int{2}) || !d.fires.Equal(deadline) {
			t.Errorf("softdog is %+v", d)
		}
	})
	withSoftdog(t, "without a promise", func(t *testing.T, d *fakeSoftdog, b *softdog) {
		Disarm(t.Context(), b.Machine)
		if !d.fires.IsZero() {
			t.Error("Disarm has started softdog")
		}
	})
}

// The promise of a killed service ends before the next one has opened softdog, which still runs.
func TestRecordOutlastsOpening(t *testing.T) {
	withSoftdog(t, "killed again", func(t *testing.T, d *fakeSoftdog, b *softdog) {
		openSoftdog(t, b, true)
		b.arm(time.Now().Add(timeout), timeout, []int{2})
		synctest.Wait()
		next := newSoftdog(t.Context(), b.Machine)
		next.inherit()
		next.prepare(t.Context(), false)
		next.disarm()
		synctest.Wait()
		Disarm(t.Context(), b.Machine)
		if !d.fires.IsZero() {
			t.Error("softdog still runs")
		}
	})
}
