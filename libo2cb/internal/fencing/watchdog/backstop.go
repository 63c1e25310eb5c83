// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// armedFile exists while softdog runs, so that the next service keeps the promises of a killed one. It has a record
// in JSON. Its time of modification is the deadline, by the monotonic clock.
const armedFile = host.RunDir + "/watchdog"

type record struct {
	Boot    uint64        `json:"boot"`
	Timeout time.Duration `json:"timeout"`
	Nodes   []int         `json:"nodes"` // that may rely on a promise
}

// retryTime is the pause after softdog has failed.
const retryTime = 10 * time.Second

// backstop uses softdog to keep this node's promises if the service hangs or dies. softdog runs only while a promise binds.
// One goroutine owns a backstop. It waits for a file in /run only before the first promise to a node.
type backstop struct {
	host.Machine
	boot uint64

	device  host.Watchdog // nil unless it is open
	opening chan opened   // nil unless it is being opened
	err     error
	retry   time.Time
	armed   bool           // armedFile exists
	saved   record         // its content
	running bool           // softdog may be running
	records chan time.Time // the next deadline for armedFile
}

type opened struct {
	device host.Watchdog
	err    error
}

func newBackstop(ctx context.Context, m host.Machine) *backstop {
	id, _ := os.ReadFile(m.Path("proc/sys/kernel/random/boot_id"))
	b := &backstop{Machine: m, boot: digest(id), records: make(chan time.Time, 1)}
	go func() {
		for {
			select {
			case deadline := <-b.records:
				_ = os.Chtimes(m.Path(armedFile), deadline, deadline) // an earlier deadline is safe
			case <-ctx.Done():
				return
			}
		}
	}()
	return b
}

// inherit takes over from a killed service, and returns its deadline.
func (b *backstop) inherit() (deadline time.Time, found bool) {
	text, _ := os.ReadFile(b.Path(armedFile))
	info, err := os.Stat(b.Path(armedFile))
	if err != nil || json.Unmarshal(text, &b.saved) != nil || b.saved.Boot != b.boot {
		return deadline, false
	}
	b.armed, b.running = true, true
	deadline = b.Now().Add(b.saved.Timeout)
	if info.ModTime().Before(deadline) {
		deadline = info.ModTime()
	}
	return deadline, true
}

// prepare opens softdog in the background if it is wanted, and closes it otherwise. It reports whether softdog is usable.
func (b *backstop) prepare(ctx context.Context, wanted bool) bool {
	select {
	case o := <-b.opening:
		b.opening, b.device = nil, o.device
		if o.err == nil {
			b.running = true // opening starts it
		}
		b.fail(o.err)
	default:
	}
	needed := wanted || b.armed
	switch {
	case b.opening != nil:
	case b.device == nil && needed && !b.Now().Before(b.retry):
		result := make(chan opened, 1)
		b.opening = result
		go func() {
			device, err := b.OpenWatchdog(ctx)
			result <- opened{device, err}
		}()
	case b.device == nil || b.running:
	case !wanted || b.err != nil:
		b.device.Close()
		b.device = nil
	}
	return b.device != nil && b.err == nil
}

// closed reports whether the service may end. It may if softdog cannot be stopped, because waiting does not help.
func (b *backstop) closed() bool { return b.opening == nil && (b.device == nil || b.err != nil) }

func (b *backstop) fail(err error) {
	b.err = err
	if err != nil {
		b.retry = b.Now().Add(retryTime)
	}
}

// arm sets softdog to reset this machine at most grace after a deadline. It reports whether a promise may be sent.
func (b *backstop) arm(deadline time.Time, timeout time.Duration, nodes []int) bool {
	select {
	case b.records <- deadline:
	default:
	}
	// softdog counts whole seconds, and starts over with each change. It also does when this process is killed, so its
	// timeout has to shrink as the deadline nears. A call that was delayed has set it too late.
	for began := (time.Time{}); b.device != nil && b.Since(began) > grace/4; {
		began = b.Now()
		left := deadline.Sub(began).Round(time.Second)
		if left <= 0 {
			break
		}
		b.running = true
		if err := b.device.Start(left); err != nil {
			b.fail(err)
			break
		}
	}
	newNode := slices.ContainsFunc(nodes, func(node int) bool { return !slices.Contains(b.saved.Nodes, node) })
	if !b.armed || timeout != b.saved.Timeout || newNode {
		file, next := b.Path(armedFile), record{b.boot, timeout, nodes}
		text, _ := json.Marshal(next) // it has only numbers
		if err := cmp.Or(smallfile.Write(file, text, 0o644), os.Chtimes(file, deadline, deadline)); err != nil {
			b.fail(err)
		} else {
			b.armed, b.saved = true, next
		}
	}
	return b.device != nil && b.err == nil
}

// disarm stops softdog. Call it only when no node relies on a promise.
func (b *backstop) disarm() {
	if b.device != nil && b.running {
		if err := b.device.Stop(); err != nil {
			b.fail(err)
		} else {
			b.running = false
		}
	}
	if b.armed && b.opening == nil {
		_ = os.Remove(b.Path(armedFile)) // a file that stays only makes the next service careful
		b.armed = false
	}
}

// Disarm stops the softdog that a killed service has left running. The cluster must be offline.
func Disarm(ctx context.Context, m host.Machine) {
	b := newBackstop(ctx, m)
	if _, found := b.inherit(); !found {
		return
	}
	b.device, _ = m.OpenWatchdog(ctx) // if it cannot be opened, another program has taken it over
	b.disarm()
	b.prepare(ctx, false)
}
