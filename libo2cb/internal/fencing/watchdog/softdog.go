// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// This file operates softdog, the kernel's software watchdog.
//
// This node promises the others to reset itself at a deadline, and they declare it dead soon afterwards. softdog keeps
// that promise if the service hangs or is killed. It runs only while another node may rely on a promise.

// armedFile exists while softdog runs for a promise, so that the next service keeps the promises of a killed one. It
// contains a record in JSON. Its time of modification is the deadline, by the monotonic clock.
const armedFile = host.RunDir + "/watchdog"

// record is the content of armedFile.
type record struct {
	Boot    uint64        `json:"boot"`
	Timeout time.Duration `json:"timeout"`
	Nodes   []int         `json:"nodes"` // that may rely on a promise
}

// retryTime is the pause after softdog has failed.
const retryTime = 10 * time.Second

// softdog is this process's handle on the watchdog. Only the goroutine of the main loop uses it. Its methods wait for
// no disk, except that arm writes a file in /run before the first promise to a node.
type softdog struct {
	host.Machine
	boot uint64 // identifies this boot of the machine

	// The method state derives the state from these three fields.
	device  host.Watchdog   // nil unless it is open
	opening chan openResult // nil unless it is being opened
	running bool            // the kernel's timer may be running

	err     error     // the last failure; only a new opening clears it
	retryAt time.Time // when the device may be opened again after a failure

	armed     bool           // armedFile exists
	saved     record         // its content
	deadlines chan time.Time // passes the next deadline to the goroutine that updates armedFile
}

type openResult struct {
	device host.Watchdog
	err    error
}

// deviceState is the state of the watchdog's device.
//
//	closed  -> opening  prepare needs the device
//	opening -> running  the device is open, which starts the timer
//	opening -> closed   the device cannot be opened
//	running -> stopped  disarm
//	stopped -> running  arm
//	stopped -> closed   prepare no longer needs the device, or it has failed
type deviceState int

const (
	deviceClosed deviceState = iota // the timer can still run for a killed service
	deviceOpening
	deviceRunning
	deviceStopped
)

func (d *softdog) state() deviceState {
	switch {
	case d.opening != nil:
		return deviceOpening
	case d.device == nil:
		return deviceClosed
	case d.running:
		return deviceRunning
	}
	return deviceStopped
}

// newSoftdog returns a handle whose device is closed. It keeps the deadline in armedFile up to date until ctx ends.
func newSoftdog(ctx context.Context, m host.Machine) *softdog {
	bootID, _ := os.ReadFile(m.Path("proc/sys/kernel/random/boot_id"))
	d := &softdog{Machine: m, boot: digest(bootID), deadlines: make(chan time.Time, 1)}
	go func() {
		for {
			select {
			case deadline := <-d.deadlines:
				_ = os.Chtimes(m.Path(armedFile), deadline, deadline) // a failure leaves an earlier deadline, which is safe
			case <-ctx.Done():
				return
			}
		}
	}()
	return d
}

// inherit takes over from a killed service that has left softdog running, and returns its deadline.
func (d *softdog) inherit() (deadline time.Time, found bool) {
	text, _ := os.ReadFile(d.Path(armedFile))
	info, err := os.Stat(d.Path(armedFile))
	if err != nil {
		return time.Time{}, false
	}
	if err := json.Unmarshal(text, &d.saved); err != nil {
		return time.Time{}, false
	}
	if d.saved.Boot != d.boot {
		// The file has survived a reboot. Its deadline is by another boot's clock, and could reset a healthy node.
		return time.Time{}, false
	}
	d.armed = true
	d.running = true

	// No deadline is more than one timeout away. A file whose time has not been set yet shows the wall clock.
	deadline = d.Now().Add(d.saved.Timeout)
	if info.ModTime().Before(deadline) {
		deadline = info.ModTime()
	}
	return deadline, true
}

// prepare opens the device if it is wanted, and closes it otherwise. It reports whether the device is usable. Opening
// can load a module, so it runs in the background, and a later call collects the result.
func (d *softdog) prepare(ctx context.Context, wanted bool) bool {
	select {
	case result := <-d.opening:
		d.opening = nil
		d.device = result.device
		if result.err == nil {
			d.running = true // opening the device starts the timer
			d.err = nil
		} else {
			d.fail(result.err)
		}
	default:
	}

	switch d.state() {
	case deviceClosed:
		// The timer of a killed service has to be set or stopped, even if the setting is off now.
		needed := wanted || d.armed
		if needed && !d.Now().Before(d.retryAt) {
			d.openInBackground(ctx)
		}
	case deviceOpening:
	case deviceRunning:
		// Closing the device would leave the timer running, and that would reset the machine.
	case deviceStopped:
		if !wanted || d.err != nil {
			d.device.Close()
			d.device = nil
		}
	}
	return d.usable()
}

func (d *softdog) openInBackground(ctx context.Context) {
	result := make(chan openResult, 1)
	d.opening = result
	go func() {
		device, err := d.OpenWatchdog(ctx)
		result <- openResult{device: device, err: err}
	}()
}

// usable reports whether the device is open and has not failed.
func (d *softdog) usable() bool { return d.device != nil && d.err == nil }

// mayExit reports whether the service may end without leaving a timer behind that it could still stop.
func (d *softdog) mayExit() bool {
	switch d.state() {
	case deviceClosed:
		return true
	case deviceOpening:
		// The timer is about to start.
		return false
	}
	// If the device has failed, waiting does not help.
	return d.err != nil
}

// fail records a failure, and delays the next attempt to open the device.
func (d *softdog) fail(err error) {
	d.err = err
	d.retryAt = d.Now().Add(retryTime)
}

// arm sets softdog to reset this machine at a deadline, or at most the time grace later. nodes may rely on a promise with
// the given timeout. It reports whether a promise may be sent.
func (d *softdog) arm(deadline time.Time, timeout time.Duration, nodes []int) bool {
	select {
	case d.deadlines <- deadline:
	default:
		// The last update is still pending. The file keeps an earlier deadline, which is safe.
	}
	if d.device != nil {
		d.setTimer(deadline)
	}

	// The next service must know each node that relies on a promise, and the timeout. So the file is written before
	// the first such promise is sent.
	hasNewNode := slices.ContainsFunc(nodes, func(node int) bool { return !slices.Contains(d.saved.Nodes, node) })
	if !d.armed || timeout != d.saved.Timeout || hasNewNode {
		d.save(record{Boot: d.boot, Timeout: timeout, Nodes: nodes}, deadline)
	}
	return d.usable()
}

// setTimer starts the timer with the time that is left until a deadline.
//
// softdog counts whole seconds. The kernel restarts its timer each time the timeout is set, and again when this process is
// killed. If the timeout were that of the promise, and not the time that is left, softdog could therefore fire long after
// another node has declared this one dead.
func (d *softdog) setTimer(deadline time.Time) {
	for {
		began := d.Now()
		left := deadline.Sub(began).Round(time.Second)
		if left <= 0 {
			// The timer is about to fire, and setting it could only postpone that.
			return
		}
		d.running = true
		if err := d.device.Start(left); err != nil {
			d.fail(err)
			return
		}
		if d.Since(began) <= grace/4 {
			return
		}
		// The call was delayed, so the timer would fire too late. Set it again.
	}
}

// save replaces armedFile.
func (d *softdog) save(next record, deadline time.Time) {
	file := d.Path(armedFile)
	text, _ := json.Marshal(next) // it has only numbers
	writeErr := smallfile.Write(file, text, 0o644)
	timeErr := os.Chtimes(file, deadline, deadline)
	if err := cmp.Or(writeErr, timeErr); err != nil {
		d.fail(err)
		return
	}
	d.armed = true
	d.saved = next
}

// disarm stops softdog. Call it only when no node relies on a promise.
func (d *softdog) disarm() {
	if d.state() == deviceRunning {
		if err := d.device.Stop(); err != nil {
			d.fail(err)
		} else {
			d.running = false
		}
	}
	// While the device is being opened, the timer of a killed service still runs. If this process is killed too, the
	// next one needs the file to know that it has to stop the timer.
	if d.armed && d.state() != deviceOpening {
		_ = os.Remove(d.Path(armedFile)) // a file that stays only makes the next service careful
		d.armed = false
	}
}

// Disarm stops the softdog that a killed service has left running. The cluster must be offline.
func Disarm(ctx context.Context, m host.Machine) {
	d := newSoftdog(ctx, m)
	if _, found := d.inherit(); !found {
		// If softdog runs, it belongs to another program.
		return
	}
	d.device, _ = m.OpenWatchdog(ctx) // if it cannot be opened, another program has taken it over
	d.disarm()
	d.prepare(ctx, false) // closes the device
}
