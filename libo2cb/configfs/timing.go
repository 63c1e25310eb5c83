// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Timing returns the timing of a cluster. Reading needs no privilege.
func (f *FS) Timing(clusterName string) (cluster.Timing, error) {
	d, err := f.cluster(clusterName)
	if err != nil {
		return cluster.Timing{}, err
	}
	defer d.close()
	t, err := readTiming(d)
	return t, vanished(err)
}

// SetTiming sets the nonzero fields of t that differ from the kernel's values, and reads them back.
// On failure it restores the previous values.
//
// It orders the writes of the idle timeout and the keepalive delay so that the delay always stays
// below the timeout. The kernel refuses both with EINVAL while a peer is connected. It silently
// ignores the dead threshold while a heartbeat runs, and the error is then [ErrIgnored].
func (f *FS) SetTiming(clusterName string, t cluster.Timing) error {
	d, err := f.cluster(clusterName)
	if err != nil {
		return err
	}
	defer d.close()
	was, err := readTiming(d)
	if err != nil {
		return vanished(err)
	}
	changes, err := timingChanges(d, was, t)
	if err != nil {
		return err
	}
	for i, c := range changes {
		if err := c.apply(d); err != nil {
			return withCleanup(err, undoTiming(d, changes[:i]))
		}
	}
	return nil
}

func readTiming(d *dir) (cluster.Timing, error) {
	var t cluster.Timing
	for name, field := range map[string]*time.Duration{
		"idle_timeout_ms":    &t.IdleTimeout,
		"keepalive_delay_ms": &t.KeepaliveDelay,
		"reconnect_delay_ms": &t.ReconnectDelay,
	} {
		ms, err := readCount(d, name)
		if err != nil {
			return t, err
		}
		*field = time.Duration(ms) * time.Millisecond
	}
	var err error
	if t.FenceMethod, err = d.read("fence_method"); err != nil {
		return t, err
	}
	name, err := thresholdName(d)
	if err != nil {
		return t, err
	}
	t.DeadThreshold, err = readCount(d, name)
	return t, err
}

// thresholdName returns the path of the dead threshold: some kernels of the 4.x
// series call it threshold.
func thresholdName(d *dir) (string, error) {
	_, err := d.read("heartbeat/dead_threshold")
	if errors.Is(err, unix.ENOENT) {
		return "heartbeat/threshold", nil
	}
	return "heartbeat/dead_threshold", err
}

func readCount(d *dir, name string) (int, error) {
	text, err := d.read(name)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, unreadable(d, name, text, "a number")
	}
	return int(min(n, math.MaxInt)), nil // an int of a 32-bit machine has half of the kernel's range
}

// timingChange is the change of one attribute.
type timingChange struct{ name, was, to string }

func (c timingChange) apply(d *dir) error {
	if err := d.write(c.name, c.to); err != nil {
		return err
	}
	is, err := d.read(c.name)
	if err != nil {
		return vanished(err)
	}
	if is == c.to {
		return nil
	}
	e := newError("write", d.path+"/"+c.name, c.to, ErrIgnored)
	e.Reason = "the value stays " + is
	if c.name == "heartbeat/dead_threshold" || c.name == "heartbeat/threshold" {
		e.Reason += ": the kernel accepts no value below 3, and no change while a heartbeat runs"
		e.Mend = "take the cluster offline to change it"
	}
	return e
}

// undoTiming restores the old values in reverse order, which keeps the
// keepalive delay below the idle timeout.
func undoTiming(d *dir, done []timingChange) error {
	for _, c := range slices.Backward(done) {
		if err := (timingChange{name: c.name, was: c.to, to: c.was}).apply(d); err != nil {
			return fmt.Errorf("setting the timing back: %w", err)
		}
	}
	return nil
}

// timingChanges returns the changes from was to t, in an order that the kernel accepts.
func timingChanges(d *dir, was, t cluster.Timing) ([]timingChange, error) {
	threshold, err := thresholdName(d)
	if err != nil {
		return nil, err
	}
	network := []timingChange{
		{"idle_timeout_ms", milliseconds(was.IdleTimeout), milliseconds(t.IdleTimeout)},
		{"keepalive_delay_ms", milliseconds(was.KeepaliveDelay), milliseconds(t.KeepaliveDelay)},
	}
	if t.IdleTimeout != 0 && t.IdleTimeout < was.IdleTimeout {
		// The delay must stay below the timeout after each write. So a falling
		// timeout is written after the delay, and a rising one before it.
		network[0], network[1] = network[1], network[0]
	}
	all := append(network,
		timingChange{"reconnect_delay_ms", milliseconds(was.ReconnectDelay), milliseconds(t.ReconnectDelay)},
		timingChange{threshold, strconv.Itoa(was.DeadThreshold), strconv.Itoa(t.DeadThreshold)},
		timingChange{"fence_method", was.FenceMethod, t.FenceMethod},
	)
	for _, v := range []time.Duration{t.IdleTimeout, t.KeepaliveDelay, t.ReconnectDelay} {
		if v < 0 || v%time.Millisecond != 0 {
			e := newError("write", d.path, v.String(), unix.EINVAL)
			e.Reason = "the kernel counts in whole milliseconds"
			return nil, e
		}
	}
	var changes []timingChange
	for _, c := range all {
		// An empty or zero value means that t leaves the setting as it is.
		if c.to != "" && c.to != "0" && c.to != c.was {
			changes = append(changes, c)
		}
	}
	return changes, nil
}

func milliseconds(d time.Duration) string {
	return strconv.FormatInt(d.Milliseconds(), 10)
}
