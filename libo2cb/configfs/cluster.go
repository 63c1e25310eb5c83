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

// Clusters returns the sorted names of the clusters in the kernel. All known kernels have at most
// one. It needs no privilege.
//
// It fails with ENOENT if configfs is not mounted or the node manager is not loaded.
func (f *FS) Clusters() ([]string, error) {
	root, err := f.root()
	if err != nil {
		return nil, err
	}
	defer root.close()
	return root.list()
}

// Cluster returns a cluster as the kernel holds it, with its nodes sorted by number, and its
// regions sorted by name and with their devices. It needs no privilege.
//
// A node whose registration was interrupted lacks its port or address, and has the number 0. The
// error is ENOENT if there is no such cluster. If something is removed during the call, Cluster
// starts again, so it never returns a partial entry.
func (f *FS) Cluster(name string) (*cluster.Cluster, error) {
	return f.read(name, readNodes)
}

// Outline is like Cluster, but reads only the names of the nodes, which is a tenth of the work.
func (f *FS) Outline(name string) (*cluster.Cluster, error) {
	return f.read(name, readNodeNames)
}

// readAttempts is high because each of many volumes that are unmounted together can spoil one reading. The
// kernel calls ocfs2_hb_ctl only once for each, so an error there would leave a heartbeat running.
const readAttempts = 100

const reasonVanished = "it was removed while the cluster was being read"

// read reads a cluster, and retries if a part of it is removed meanwhile. It calls nodes to read
// the nodes.
func (f *FS) read(name string, nodes func(*dir) ([]cluster.Node, error)) (c *cluster.Cluster, err error) {
	for range readAttempts {
		c, err = f.readOnce(name, nodes)
		if e, is := errors.AsType[*Error](err); !is || e.Reason != reasonVanished {
			break
		}
	}
	return c, err
}

func (f *FS) readOnce(name string, nodes func(*dir) ([]cluster.Node, error)) (*cluster.Cluster, error) {
	d, err := f.cluster(name)
	if err != nil {
		return nil, err
	}
	defer d.close()
	c := &cluster.Cluster{Name: name}
	if c.HeartbeatMode, err = readMode(d); err != nil {
		return nil, vanished(err)
	}
	if c.Nodes, err = nodes(d); err != nil {
		return nil, vanished(err)
	}
	if c.Regions, err = readRegions(d); err != nil {
		return nil, vanished(err)
	}
	// A directory removed while it is open lists as empty, without an error.
	linked, err := d.stillLinked()
	if err != nil {
		return nil, err
	}
	if !linked {
		return nil, vanished(newError("read", d.path, "", unix.ENOENT))
	}
	return c, nil
}

// vanished explains ENOENT and ENODEV met while a directory was being read.
func vanished(err error) error {
	if e, is := errors.AsType[*Error](err); is && (errors.Is(e.Err, unix.ENOENT) || errors.Is(e.Err, unix.ENODEV)) {
		e.Reason, e.Mend = reasonVanished, "run the command again"
	}
	return err
}

// CreateCluster creates an empty cluster.
//
// It fails with EEXIST if the cluster exists, and with ENOSPC if another one does, because the
// kernel supports only one. The kernel accepts any directory name. Package cluster checks whether a
// volume can store the name.
func (f *FS) CreateCluster(name string) error {
	root, err := f.root()
	if err != nil {
		return err
	}
	defer root.close()
	if err := checkName("mkdir", root.path, name, maxComponent); err != nil {
		return err
	}
	err = root.mkdir(name)
	err = because(err, unix.EEXIST, "the cluster exists", "")
	return because(err, unix.ENOSPC, "the kernel carries one cluster, and another one exists", "o2cb_ctl offline")
}

// RemoveCluster removes a cluster that has neither nodes nor regions.
//
// It fails with ENOTEMPTY if it has any, and with ENOENT if there is no such cluster.
func (f *FS) RemoveCluster(name string) error {
	root, err := f.root()
	if err != nil {
		return err
	}
	defer root.close()
	if err := checkName("rmdir", root.path, name, maxComponent); err != nil {
		return err
	}
	err = root.rmdir(name)
	err = because(err, unix.ENOENT, "the kernel has no cluster of this name", "")
	return because(err, unix.ENOTEMPTY, "the cluster still has nodes or heartbeat regions", "o2cb_ctl offline")
}

// HeartbeatMode returns the heartbeat mode of a cluster.
func (f *FS) HeartbeatMode(clusterName string) (cluster.HeartbeatMode, error) {
	d, err := f.cluster(clusterName)
	if err != nil {
		return "", err
	}
	defer d.close()
	mode, err := readMode(d)
	return mode, vanished(err)
}

// SetHeartbeatMode sets the mode if it differs, and reads it back.
//
// The kernel ignores a change while any region exists, and the error is then [ErrIgnored]. An
// unknown mode fails with EINVAL.
func (f *FS) SetHeartbeatMode(clusterName string, mode cluster.HeartbeatMode) error {
	d, err := f.cluster(clusterName)
	if err != nil {
		return err
	}
	defer d.close()
	was, err := readMode(d)
	if err != nil || was == mode {
		return vanished(err)
	}
	if err := d.write("heartbeat/mode", string(mode)); err != nil {
		return err
	}
	is, err := readMode(d)
	if err != nil || is == mode {
		return vanished(err)
	}
	e := newError("write", d.path+"/heartbeat/mode", string(mode), ErrIgnored)
	e.Reason = fmt.Sprintf("the mode stays %s while a heartbeat region exists", is)
	e.Mend = "take the cluster offline to change it"
	return e
}

// readMode reads the mode of the cluster in d.
func readMode(d *dir) (cluster.HeartbeatMode, error) {
	text, err := d.read("heartbeat/mode")
	return cluster.HeartbeatMode(text), err
}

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
		e.Reason += ": the kernel takes none below 3, and none while a heartbeat runs"
		e.Mend = "take the cluster offline to change it"
	}
	return e
}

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
		if c.to != "" && c.to != "0" && c.to != c.was {
			changes = append(changes, c)
		}
	}
	return changes, nil
}

func milliseconds(d time.Duration) string {
	return strconv.FormatInt(d.Milliseconds(), 10)
}
