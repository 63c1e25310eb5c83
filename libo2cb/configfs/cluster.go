// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"errors"
	"fmt"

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
	if f.cache != nil {
		return f.read(name, f.cache.readNodes)
	}
	return f.read(name, readNodes)
}

// Outline is like Cluster, but reads only the names of the nodes, which is a tenth of the work.
func (f *FS) Outline(name string) (*cluster.Cluster, error) {
	return f.read(name, readNodeNames)
}

// readAttempts is high because each of many volumes that are unmounted together can spoil one reading. The
// kernel calls ocfs2_hb_ctl only once for each, so an error there would leave a heartbeat running.
const readAttempts = 100

// reasonVanished is the Reason of an Error after which read tries again.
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

// vanished marks an ENOENT or ENODEV as caused by the removal of an object
// during a read. It returns err, which may be nil.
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
	return because(err, unix.ENOSPC, "the kernel supports only one cluster, and another one exists", "o2cb_ctl offline")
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
