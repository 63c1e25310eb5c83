// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file ends the reservation of a disk: for an administrator, and for the removal of the package.

// returnTime is longer than a node with storage fencing takes to read its settings and to register again.
const returnTime = 7 * time.Second

// clearDisk removes the reservation and all keys from a disk. It then waits and reads the disk again, because
// a node that still has storage fencing on registers its key again.
func (c *command) clearDisk(ctx context.Context) error {
	if !c.force && wouldReserveAgain(fence.Status("/"), c.clear) {
		return errors.New("storage fencing is on and this node uses the disk, so it would reserve the disk again; " +
			"unmount its volumes on all nodes, or first type on every node: o2cb_ctl configure --storage-fencing=false")
	}
	// Try twice: a node whose setting has just changed may register once more.
	var registered []string
	for range 2 {
		if err := fence.Clear(ctx, c.clear, c.force); err != nil {
			return err
		}
		if err := patience.Sleep(ctx, returnTime); err != nil {
			return err
		}
		disks, err := fence.Inspect(c.clear)
		if err != nil {
			return err
		}
		registered = nil
		for _, d := range disks {
			registered = append(registered, d.Keys...)
		}
		if len(registered) == 0 {
			return c.printResult(nil, true, c.clear+" has no reservation and no keys", "")
		}
		if c.force {
			return c.printResult(nil, true,
				"Cleared "+c.clear+"; these nodes have registered again: "+strings.Join(registered, ", "), "")
		}
	}
	return fmt.Errorf("%s was cleared, but these nodes still have storage fencing on: %s; switch it off there and repeat this command, "+
		"or switch it on again on all nodes", c.clear, strings.Join(registered, ", "))
}

// wouldReserveAgain reports whether this node would register its key again after a device was cleared. It does that only on
// a disk that it uses.
func wouldReserveAgain(r fence.Report, device string) bool {
	if !r.StorageFencing && !r.StorageFencingDefault {
		return false
	}
	disks, _ := fence.Inspect(device) // Clear reports the error
	for _, used := range r.Disks {
		isSame := func(d fence.Disk) bool { return d.Name == used.Name }
		takesPart := used.State == fence.Protected || used.State == fence.Waiting || used.State == fence.Lost
		if takesPart && slices.ContainsFunc(disks, isSame) {
			return true
		}
	}
	return false
}

// releaseDisk opens a disk before this node goes back to ocfs2-tools, which register no key. The other nodes register
// again, but do not reserve the disk without a key of this node. If releaseDisk fails, the package prints the commands
// for the administrator.
func (c *command) releaseDisk(ctx context.Context) error {
	disks, err := fence.Inspect(c.release)
	if err != nil {
		return err
	}
	own, online := localNode(ctx)
	needed, err := mayRelease(fence.Status("/"), disks, own, online)
	if err != nil || !needed {
		return err
	}
	// Without force, Clear refuses while a fenced node may only be paused.
	return c.printResult(fence.Clear(ctx, c.release, false), true,
		"o2cb: storage fencing has ended on "+c.release+", so that this node can write to it with ocfs2-tools", "")
}

// localNode returns this node as the keys of [fence.Inspect] show it: its name, or its number while the cluster is offline.
// own is "" for a machine that belongs to no cluster.
func localNode(ctx context.Context) (own string, online bool) {
	m := libo2cb.New(libo2cb.Options{})
	if st, err := m.Status(ctx); err == nil && st.Cluster != nil {
		for _, n := range st.Cluster.Nodes {
			if n.Local {
				return n.Name, st.Online
			}
		}
	}
	configured, err := m.Export("")
	if err != nil {
		return "", false
	}
	hostname, _ := os.Hostname() // no node has an empty name
	for _, c := range configured.Clusters {
		if n, err := c.LocalNode(hostname); err == nil {
			return strconv.Itoa(n.Number), false
		}
	}
	return "", false
}

// mayRelease reports whether some disks have to be cleared for a node that leaves, and fails if that node must not do
// it. own and online are the results of [localNode].
func mayRelease(r fence.Report, disks []fence.Disk, own string, online bool) (needed bool, err error) {
	for _, d := range disks {
		hasKey := slices.Contains(d.Keys, own)
		switch {
		case d.State == fence.Waiting && hasKey:
			// The key of this node counts as its consent, so a later mount would reserve the disk.
		case d.State != fence.Protected:
			continue
		case !r.StorageFencingDefault:
			// The administrator has made a choice, which a package must not undo.
			return false, errors.New(settings.StorageFencing + " is not empty")
		case !hasKey || !online:
			// A machine that was removed from the cluster, or fenced, must not end the protection of the others.
			return false, fmt.Errorf("this node is offline, or has no key on %s", d.Name)
		}
		needed = true
	}
	return needed, nil
}
