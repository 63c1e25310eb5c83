// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// run carries out the plan. It skips each step that no node needs.
func (p plan) run(ctx context.Context, s *session, nodes []*node) error {
	if err := p.checkDisk(ctx, s, nodes); err != nil {
		return err
	}
	if err := s.prepare(ctx, p.prepare...); err != nil {
		return err
	}
	if err := p.setFencing(ctx, s.r); err != nil {
		return err
	}
	if err := p.startCluster(ctx, s, nodes); err != nil {
		return err
	}
	return p.provideVolume(ctx, s, nodes)
}

// checkDisk removes stale keys from the disk. If the plan erases the disk, it also proves that all nodes see the same
// one.
func (p plan) checkDisk(ctx context.Context, s *session, nodes []*node) error {
	// Old keys are removed first, because compareDisks writes to the disk.
	if p.fencing.clear {
		if err := do(ctx, nodes[:1], machine.StepClearKeys, s.r.disk); err != nil {
			return err
		}
		s.say("%s: removed the keys from %s\n", nodes[0].name, s.r.disk)
	}
	if !p.format {
		return nil
	}
	return compareDisks(ctx, s.r, nodes)
}

// setFencing writes the settings for fencing. It must run before the cluster starts. If the command is interrupted
// later, its next call takes the settings of the existing cluster as the administrator's choice.
func (p plan) setFencing(ctx context.Context, r request) error {
	if err := do(ctx, p.fencing.change, machine.StepSetFencing, p.fencing.setting()); err != nil {
		return err
	}
	return each(p.watchdog, func(n *node) error {
		// The step writes both settings, so it repeats the value of storage fencing that the node has now.
		f := machine.Fencing{Storage: n.facts.Fencing.Storage, StorageDefault: n.facts.Fencing.StorageDefault}
		if slices.Contains(p.fencing.change, n) {
			f = p.fencing.setting()
		}
		f.Watchdog = settings.FormatWatchdog(*r.watchdog)
		_, err := call(ctx, n, machine.StepSetFencing, f)
		return err
	})
}

// startCluster starts the cluster on the nodes that are not in it yet.
func (p plan) startCluster(ctx context.Context, s *session, nodes []*node) error {
	membership := machine.Membership{Cluster: s.r.cluster, Config: p.config, Settings: p.settings}
	// Start clinit's witness, which watches the gateway, before the cluster. After an interruption, the next call
	// would find an existing cluster, and would not offer the witness again.
	if p.gateway.IsValid() {
		if err := do(ctx, nodes, machine.StepStartWitness, membership); err != nil {
			return err
		}
	}
	if len(p.join) == 0 {
		return nil
	}
	err := each(p.join, func(n *node) error {
		own := membership
		own.Notify = p.inherited[n].notify
		own.Shared = p.inherited[n].changes
		_, err := call(ctx, n, machine.StepStart, own)
		return err
	})
	if err != nil {
		return err
	}
	for _, n := range p.join {
		s.remaining = append(s.remaining, p.inherited[n].tasks...)
	}
	s.say("%s: in the cluster %s\n", strings.Join(namesOf(p.join), ", "), s.r.cluster)
	return nil
}

// isIndexSafe reports whether all nodes find each name in the index of a folder, whichever node or tool has written it.
// The index makes large folders faster, but otherwise loses files whose names are not ASCII.
func isIndexSafe(nodes []*node) bool {
	allFindBoth, allHaveOne := true, true
	for _, n := range nodes {
		allFindBoth = allFindBoth && n.facts.Disk.FindsBothNameHashes
		allHaveOne = allHaveOne && n.facts.Disk.HasOneNameHash
	}
	return allFindBoth || allHaveOne
}

// provideVolume makes a new volume or takes the existing one, and mounts it.
func (p plan) provideVolume(ctx context.Context, s *session, nodes []*node) error {
	r := s.r
	first := nodes[0]
	if p.foreign {
		return fmt.Errorf("%s has a volume of Pacemaker; %s", r.disk, pacemaker.ConvertVolume(r.disk))
	}
	if p.format {
		uuid, err := call(ctx, first, machine.StepFormat, machine.Formatting{
			Disk:      r.disk,
			Label:     p.label,
			Cluster:   r.cluster,
			Slots:     p.slots,
			OnlyEmpty: r.onlyEmpty,
			KeepIndex: isIndexSafe(nodes),
		})
		if err != nil {
			return err
		}
		s.say("%s: made a volume on %s\n", first.name, r.disk)
		return p.mountVolume(ctx, s, nodes, uuid)
	}
	uuid := first.facts.Disk.Volume.UUID
	if len(p.mount) > 0 {
		// A copy of the volume has the same UUID, so the UUID does not prove that the nodes share the disk.
		stopHeartbeat, err := compareVolumes(ctx, r, nodes)
		if err != nil {
			return err
		}
		defer stopHeartbeat()
	}
	return p.mountVolume(ctx, s, nodes, uuid)
}

// mountVolume mounts the volume on the nodes that lack it, and checks that all nodes see the same files.
func (p plan) mountVolume(ctx context.Context, s *session, nodes []*node, uuid string) error {
	r := s.r
	if err := setLabels(ctx, p.selinux); err != nil {
		return err
	}
	if len(p.mount) == 0 {
		return nil
	}
	mounting := machine.Mounting{Disk: r.disk, UUID: uuid, Path: r.mount}
	if err := do(ctx, p.mount, machine.StepMount, mounting); err != nil {
		return err
	}
	s.say("%s: mounted %s on %s\n", strings.Join(namesOf(p.mount), ", "), r.disk, r.mount)
	return shareFile(ctx, r, nodes)
}
