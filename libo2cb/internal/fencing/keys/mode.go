// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"errors"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// mode is what O2CB_STORAGE_FENCING asks of this node. In each mode, a node registers its key on a disk that is
// reserved, and fences dead nodes there.
type mode int

const (
	// off reserves no disk.
	off mode = iota
	// automatic is the default. It reserves a suitable disk only while all nodes have keys, and leaves out a disk on
	// which a healthy node can lose its key. A disk that stays unprotected is no failure.
	automatic
	// required reserves each suitable disk, and restores a lost reservation without the absent nodes.
	required
)

func modeOf(set *settings.Settings) mode {
	switch {
	case set.StorageFencing:
		return required
	case set.StorageFencingOff:
		return off
	}
	return automatic
}

// checkRisk returns why the mode automatic leaves a suitable disk out, or nil.
func checkRisk(m host.Machine, disk host.Disk, c *cluster.Cluster) error {
	if err := disk.Risk(); err != nil {
		return err
	}
	return checkUnusedVolumes(m, disk, c)
}

// checkUnusedVolumes fails if a disk has several volumes, and one of them may belong to another cluster.
func checkUnusedVolumes(m host.Machine, disk host.Disk, c *cluster.Cluster) error {
	contents := disk.Contents()
	if len(contents) < 2 {
		return nil
	}
	// A volume in the classic format names no cluster. If it belonged to another one, a reservation would fail the
	// heartbeats of that cluster, and so reset its nodes.
	used := UsedDevices(m, c)
	for _, name := range contents {
		if slices.Contains(used, name) {
			continue
		}
		v, err := m.Volume(name)
		if err != nil {
			return err
		}
		if v.Superblock().ClusterName == "" {
			return fmt.Errorf("%s also holds %s, which this node does not use, and which may belong to another cluster", disk.Name, name)
		}
	}
	return nil
}

// mayBypassHelper reports whether this node can mount a disk without mount.ocfs2, as Docker does. That needs a
// heartbeat on another disk.
func mayBypassHelper(m host.Machine, disk host.Disk, c *cluster.Cluster) bool {
	if c.Mode() != cluster.GlobalHeartbeat {
		return false
	}
	var regions []string
	for _, r := range host.Regions(c) {
		regions = append(regions, r.Device)
	}
	return !storageOf(m, regions).has(disk)
}

var errHelperUnused = errors.New("mount.ocfs2 of this version has not mounted it here, so this node might have no key after its next boot")

// readMode returns the mode of a machine. Settings that cannot be read may say false, so they mean off.
func readMode(m host.Machine) mode {
	set, err := m.Settings()
	if err != nil {
		return off
	}
	return modeOf(set)
}
