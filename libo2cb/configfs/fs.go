// SPDX-License-Identifier: Apache-2.0

// Package configfs reads and changes the cluster that the kernel's node manager holds. It
// returns the model of package cluster, and has a method for each change. A change either
// succeeds completely or leaves configfs as it was.
//
//	fs := configfs.New("/sys/kernel/config")
//	c, err := fs.Cluster("web")
//	err = fs.AddNode("web", cluster.Node{Name: "b", Number: 2, Address: addr, Port: 7777})
//
// In configfs, mkdir creates a kernel object and rmdir destroys it. An
// attribute is a file with one value of the object. The directory cluster/NAME
// has a directory node/NODE for each node, and heartbeat/UUID for each region.
// A region is a disk area to which a kernel thread writes this node's
// heartbeats. The local node is this machine.
//
// If the kernel refuses a change, the error is an [*Error] with the operation,
// the path, the value and the errno, and explains the errno. The kernel ignores
// some values without an error. This package reads them back, and reports
// [ErrIgnored].
//
// Do not use this package
//   - to bring a cluster up or down: package plan knows the order of the steps;
//   - to load modules or mount configfs: package stack does;
//   - with the user stacks (pcmk, cman): their members are not in configfs.
//
// There is no operation that removes a whole tree: below a live cluster it would succeed, and
// destroy the cluster.
//
// The layout is defined by fs/ocfs2/cluster/nodemanager.c and heartbeat.c.
package configfs

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// FS is a mounted configfs. It keeps no files open between calls, and is safe for concurrent use.
type FS struct {
	mountPoint string
	openat     openFunc
	cache      *NodeCache // may be nil
}

// New returns the configfs mounted on mountPoint, usually /sys/kernel/config. It does not access
// the directory, so a missing configfs is reported by the first operation.
func New(mountPoint string) *FS {
	return &FS{mountPoint: filepath.Clean(mountPoint), openat: openBeneath}
}

// MountPoint returns the directory that was passed to New.
func (f *FS) MountPoint() string { return f.mountPoint }

// root opens the node manager's directory.
func (f *FS) root() (*dir, error) {
	mount, err := openDir(f.mountPoint, f.openat)
	if err != nil {
		return nil, unavailable(err)
	}
	defer mount.close()
	root, err := mount.sub("cluster")
	return root, unavailable(err)
}

// unavailable explains an ENOENT for the mount point or the node manager's
// directory. It returns nil for nil.
func unavailable(err error) error {
	return because(err, unix.ENOENT,
		"configfs is not mounted there or the kernel's node manager is not loaded", "o2cb_ctl load")
}

// cluster opens the directory of a cluster.
func (f *FS) cluster(name string) (*dir, error) {
	root, err := f.root()
	if err != nil {
		return nil, err
	}
	defer root.close()
	if err := checkName("open", root.path, name, maxComponent); err != nil {
		return nil, err
	}
	d, err := root.sub(name)
	return d, because(err, unix.ENOENT, "the kernel has no cluster of this name", "")
}

// clusterSubdir opens a directory of a cluster. If the path does not exist, it checks whether the
// cluster does, to explain the error.
func (f *FS) clusterSubdir(cluster, rel string) (*dir, error) {
	mount, err := openDir(f.mountPoint, f.openat)
	if err != nil {
		return nil, unavailable(err)
	}
	defer mount.close()
	if err := checkName("open", filepath.Join(mount.path, "cluster"), cluster, maxComponent); err != nil {
		return nil, err
	}
	d, err := mount.sub(filepath.Join("cluster", cluster, rel))
	if !errors.Is(err, unix.ENOENT) {
		return d, err
	}
	c, explained := f.cluster(cluster)
	if explained != nil {
		return nil, explained
	}
	c.close()
	return nil, because(err, unix.ENOENT, "the cluster was removed just now, or this kernel has no such directory", "")
}

// maxComponent is the longest name that a directory can have. NAME_MAX in linux/limits.h.
const maxComponent = 255

// checkName refuses a name that is not exactly one path component of at most limit bytes. Call it
// before using the name in a path.
func checkName(op, parent, name string, limit int) error {
	e := &Error{Op: op, Path: parent, Value: name, Err: unix.EINVAL}
	switch {
	case name == "", name == ".", name == "..", strings.ContainsAny(name, "/\x00"):
		e.Reason = fmt.Sprintf("the name %q is not one path component", name)
	case len(name) > limit:
		e.Err = unix.ENAMETOOLONG
		e.Reason = fmt.Sprintf("the name %q has %d bytes, and the limit is %d", name, len(name), limit)
	default:
		return nil
	}
	return e
}
