// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// This file reads and changes a disk for the administrator's commands in admin.go. Unlike a [guard], it also works on
// a machine without a cluster, such as a rescue system. Like a guard, it never gives a new key to a node that may have
// been fenced.

// diskView is the last reading of a disk's keys and reservation.
type diskView struct {
	host.Machine
	facts
	disk    host.Disk
	cluster *cluster.Cluster // nil on a machine without one
	id      clusterID        // the cluster whose keys are in facts.keys
}

// forEachDisk reads each disk below a device, and calls do for it. It stops at the first error.
func forEachDisk(ctx context.Context, m host.Machine, device string, do func(*diskView) error) error {
	disks, err := m.Below(device)
	if err != nil {
		return err
	}
	if m.Root == "/" && os.Geteuid() != 0 {
		return fmt.Errorf("change the keys of %s: %w; run the command as root", device, unix.EPERM)
	}
	c, _ := m.Cluster() // some commands work without a cluster
	for _, disk := range disks {
		v := &diskView{Machine: m, disk: disk, cluster: c}
		if err := v.withLock(ctx, do); err != nil {
			return err
		}
	}
	return nil
}

// withLock reads the disk and this node's record of it, and calls do. It holds the lock of the record, so that neither
// the service nor a mount changes the keys meanwhile.
func (v *diskView) withLock(ctx context.Context, do func(*diskView) error) error {
	file := recordOf(v.Machine, v.disk)
	unlock, err := file.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	r, err := file.load()
	if err != nil {
		return err
	}
	v.own = r.Key
	if err := v.read(); err != nil {
		return err
	}
	return do(v)
}

// read reads the disk's keys and reservation.
func (v *diskView) read() error {
	state, err := v.disk.Read()
	if err != nil {
		return err
	}
	firstOfO2CB := slices.IndexFunc(state.Keys, func(k uint64) bool { return key(k).hasPrefix() })
	switch {
	case v.cluster != nil:
		v.id = idOf(v.cluster.Name)
	case firstOfO2CB >= 0:
		// A machine without a cluster takes the cluster from the first key that O2CB has made.
		v.id = key(state.Keys[firstOfO2CB]).cluster()
	case v.id == 0:
		v.id = idOf("")
	}
	v.reserved = state.Reserved
	v.otherType = state.OtherType
	v.keys, v.foreign = splitKeys(state.Keys, v.id)
	return nil
}

// clusterName returns the name of this machine's cluster, or "" if it has none.
func (v *diskView) clusterName() string {
	if v.cluster == nil {
		return ""
	}
	return v.cluster.Name
}

// ensureKey gives this machine a maintenance key, unless it has a key. It sets v.own.
func (v *diskView) ensureKey() error {
	if v.hasKey() {
		return nil
	}
	// A new key would undo a fence, and let this node write over the changes of the other nodes.
	v.mounted, v.inUse = useOf(v.Machine, v.disk)
	if v.reserved && v.mayBeFenced() {
		return fmt.Errorf("%w: it still uses %s, and may have been fenced there; reboot this node",
			ErrFenced, v.disk.Name)
	}
	// The record of an old key would look like a fence as soon as this node uses the disk.
	if err := recordOf(v.Machine, v.disk).save(record{}); err != nil {
		return err
	}
	v.own = v.id.key(maintenance, v.Wall())
	if _, err := v.disk.Register(uint64(v.own)); err != nil {
		return err
	}
	return v.verify("keep the key", func() bool { return v.hasKey() })
}

// maintenanceKey returns the maintenance key that this machine has registered, or 0. Other machines can have one too.
func (v *diskView) maintenanceKey() key {
	for _, k := range v.keys {
		if k.node() == maintenance && v.disk.Holds(uint64(k)) {
			return k
		}
	}
	return 0
}

// verify reads the disk again, and fails unless done then returns true. A disk can accept a command without carrying it out.
// what completes the message "the disk does not ...".
func (v *diskView) verify(what string, done func() bool) error {
	if err := v.read(); err != nil {
		return err
	}
	if !done() {
		return fmt.Errorf("%s does not %s", v.disk.Name, what)
	}
	return nil
}

// keylessUsers returns the names of the nodes that use the disk and have no key. For watchTime, see [usersOn].
func (v *diskView) keylessUsers(ctx context.Context, watchTime time.Duration) ([]string, error) {
	users, err := usersOn(ctx, v.Machine, v.disk, watchTime)
	if err != nil {
		return nil, err
	}
	return host.Names(v.cluster, keyless(users, v.keys)), nil
}
