// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
)

// Inspect reads the keys of each disk below a device. It changes nothing.
func Inspect(m host.Machine, name string) ([]Report, error) {
	disks, err := m.Below(name)
	if errors.Is(err, reservation.ErrUnsupported) {
		return []Report{unusable(name, err)}, nil
	}
	if err != nil {
		return nil, err
	}
	c, _ := m.Cluster()
	var all []Report
	for _, disk := range disks {
		v := &view{Machine: m, disk: disk, cluster: c}
		d := unusable(name, errForeignKeys)
		err := v.read()
		if err == nil && !v.reserved {
			err = checkSuitable(m, disk, v.clusterName(), name)
		}
		switch {
		case errors.Is(err, reservation.ErrUnsupported):
			d.Problem = err.Error()
		case err != nil:
			return nil, err
		case v.protected():
			d.State, d.Problem = Protected, ""
		case len(v.foreign) > 0 || v.reserved:
		case len(v.keys) > 0:
			d.State, d.Problem = Waiting, ""
		default:
			d.State, d.Problem = Off, ""
		}
		d.Name, d.Keys = disk.Name, keyNames(c, v.keys, v.foreign)
		if c != nil {
			d.Missing = host.Names(c, keyless(host.Numbers(c), v.keys))
		}
		all = append(all, d)
	}
	return all, nil
}

// AddKey registers a maintenance key on each reserved disk below a device on which this machine has no key.
func AddKey(ctx context.Context, m host.Machine, device string) (added bool, err error) {
	err = administer(ctx, m, device, func(v *view) error {
		if v.reservedByOthers() {
			return fmt.Errorf("%w: another program or cluster has reserved %s", ErrFenced, v.disk.Name)
		}
		if !v.reserved || v.hasKey() || v.maintenanceKey() != 0 {
			return nil
		}
		added = true
		return v.ensureKey()
	})
	if errors.Is(err, reservation.ErrUnsupported) {
		return false, nil
	}
	return added, err
}

// RemoveKey removes this machine's maintenance key from the disks below a device. It refuses a disk that is in use.
func RemoveKey(ctx context.Context, m host.Machine, device string) (removed bool, err error) {
	err = administer(ctx, m, device, func(v *view) error {
		k := v.maintenanceKey()
		if k == 0 {
			return nil
		}
		if _, inUse := useOf(v.Machine, v.disk); inUse {
			return fmt.Errorf("this machine still uses %s, and needs its key; unmount its volumes first", v.disk.Name)
		}
		removed = true
		v.disk.Unregister(uint64(k))
		return v.expect("remove key "+k.String(), func() bool { return !v.disk.Holds(uint64(k)) })
	})
	if errors.Is(err, reservation.ErrUnsupported) {
		return false, nil
	}
	return removed, err
}

// Reserve reserves the disks below a device without waiting for the keys of all nodes. It fails if a node without a key
// uses one of the disks.
func Reserve(ctx context.Context, m host.Machine, device string) error {
	return administer(ctx, m, device, func(v *view) error {
		switch {
		case v.cluster == nil:
			return host.ErrOffline
		case v.protected():
			return nil
		case v.reserved || len(v.foreign) > 0:
			return fmt.Errorf("reserve %s: %w", v.disk.Name, errForeignKeys)
		}
		if err := checkSuitable(m, v.disk, v.cluster.Name, ""); err != nil {
			return err
		}
		if !v.hasKey() {
			return fmt.Errorf("this node has no key on %s; mount the volume, and type: o2cb_ctl configure --storage-fencing", v.disk.Name)
		}
		const refusal = "uses a volume on %s and has no key; switch storage fencing on there (o2cb_ctl configure --storage-fencing), or unmount the volume"
		if err := v.refuseKeyless(ctx, reviveTime, refusal); err != nil {
			return err
		}
		if err := v.disk.Reserve(uint64(v.own)); err != nil {
			return err
		}
		return v.expect("keep the reservation", func() bool { return v.protected() })
	})
}

// Clear removes the reservation and all keys from the disks below a device. force skips [view.checkClear].
func Clear(ctx context.Context, m host.Machine, device string, force bool) error {
	return administer(ctx, m, device, func(v *view) error {
		if !v.reserved && len(v.keys)+len(v.foreign) == 0 {
			return nil
		}
		if !force {
			if err := v.checkClear(ctx); err != nil {
				return err
			}
		}
		if err := v.ensureKey(); err != nil {
			return err
		}
		if err := v.disk.Clear(uint64(v.own)); err != nil {
			return err
		}
		if err := v.expect("remove its reservation", func() bool { return !v.reserved }); err != nil {
			return err
		}
		if _, inUse := useOf(v.Machine, v.disk); inUse {
			return nil // the service sees what has happened
		}
		return recordOf(v.Machine, v.disk).save(record{})
	})
}

// checkClear fails if clearing the disk could harm another cluster, or let a fenced node write again.
func (v *view) checkClear(ctx context.Context) error {
	if len(v.foreign) > 0 || v.reservedByOthers() {
		return fmt.Errorf("%s has keys of another program or cluster; --force removes them too", v.disk.Name)
	}
	if v.cluster == nil {
		users, err := usersOn(ctx, v.Machine, v.disk, reviveTime)
		if err != nil {
			return err
		}
		if len(users) > 0 {
			return fmt.Errorf("node %s uses a volume on %s; type the command on a node of that cluster, or add --force",
				strings.Join(host.Names(nil, users), ", "), v.disk.Name)
		}
	}
	if !v.reserved {
		return nil
	}
	return v.refuseKeyless(ctx, 0,
		"was fenced on %s and has not come back; if it is off, and not only paused, add --force")
}

// view is a disk as an administrator's command sees it.
type view struct {
	host.Machine
	facts
	disk    host.Disk
	cluster *cluster.Cluster // nil on a machine without one
	id      clusterID
}

// read reads the disk. Without a cluster, the keys that O2CB has made count as the cluster's.
func (v *view) read() error {
	state, err := v.disk.Read()
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(state.Keys, func(k uint64) bool { return key(k).marked() }); v.cluster == nil && i >= 0 {
		v.id = key(state.Keys[i]).cluster()
	} else if v.cluster != nil || v.id == 0 {
		v.id = idOf(v.clusterName())
	}
	v.reserved, v.otherType = state.Reserved, state.OtherType
	v.keys, v.foreign = splitKeys(state.Keys, v.id)
	return nil
}

func (v *view) clusterName() string {
	if v.cluster == nil {
		return ""
	}
	return v.cluster.Name
}

// administer calls do for each disk below a device. It holds the lock of the disk's record.
func administer(ctx context.Context, m host.Machine, device string, do func(*view) error) error {
	disks, err := m.Below(device)
	if err != nil {
		return err
	}
	if m.Root == "/" && os.Geteuid() != 0 {
		return fmt.Errorf("change the keys of %s: %w; run the command as root", device, unix.EPERM)
	}
	c, _ := m.Cluster()
	for _, disk := range disks {
		store := recordOf(m, disk)
		unlock, err := store.lock(ctx)
		if err != nil {
			return err
		}
		v := &view{Machine: m, disk: disk, cluster: c}
		r, err := store.load()
		v.own = r.Key
		if err == nil {
			err = v.read()
		}
		if err == nil {
			err = do(v)
		}
		unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// ensureKey gives this machine a maintenance key, unless it has a key. It sets v.own.
func (v *view) ensureKey() error {
	if v.hasKey() {
		return nil
	}
	mounted, inUse := useOf(v.Machine, v.disk)
	mayBeFenced := mounted || (inUse && v.own != 0)
	if v.reserved && mayBeFenced {
		return fmt.Errorf("%w: it still uses %s, and may have been fenced there; reboot this node",
			ErrFenced, v.disk.Name)
	}
	if err := recordOf(v.Machine, v.disk).save(record{}); err != nil {
		return err
	}
	v.own = v.id.key(maintenance, v.Wall())
	if _, err := v.disk.Register(uint64(v.own)); err != nil {
		return err
	}
	return v.expect("keep the key", func() bool { return v.hasKey() })
}

// maintenanceKey returns the maintenance key that this machine has registered, or 0.
func (v *view) maintenanceKey() key {
	for _, k := range v.keys {
		if k.node() == maintenance && v.disk.Holds(uint64(k)) {
			return k
		}
	}
	return 0
}

// expect reads the disk again, and fails unless it shows the result of a command.
func (v *view) expect(what string, done func() bool) error {
	if err := v.read(); err != nil {
		return err
	}
	if !done() {
		return fmt.Errorf("%s does not %s", v.disk.Name, what)
	}
	return nil
}

// refuseKeyless fails if [usersOn] finds a node without a key. message follows the node's name in the error, and has
// a %s for the disk.
func (v *view) refuseKeyless(ctx context.Context, length time.Duration, message string) error {
	users, err := usersOn(ctx, v.Machine, v.disk, length)
	if err != nil {
		return err
	}
	if missing := keyless(users, v.keys); len(missing) > 0 {
		return fmt.Errorf("node %s "+message, strings.Join(host.Names(v.cluster, missing), ", "), v.disk.Name)
	}
	return nil
}
