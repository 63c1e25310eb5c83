// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// This file proves what facts alone cannot show: that the nodes reach each other, and that they share one disk.
// Nodes with separate disks of the same size would otherwise each get a volume of their own.

// meet makes the nodes that are in no cluster connect to each other on the cluster's port, and adds a problem for
// each one that does not answer. Nodes that are online take no part, because their kernel has that port.
func meet(ctx context.Context, r request, nodes []*node, found *Problems) error {
	var offline []*node
	for _, n := range nodes {
		if len(n.facts.Online) == 0 {
			offline = append(offline, n)
		}
	}
	if len(offline) < 2 {
		return nil
	}
	failed := make([]map[string]string, len(offline)) // for each of these nodes: why it has not reached the others, by name
	err := each(offline, func(n *node) error {
		others := map[string]netip.Addr{}
		for _, other := range offline {
			if other != n {
				others[other.name] = other.address
			}
		}
		var err error
		failed[slices.Index(offline, n)], err = call(ctx, n, machine.StepMeet, machine.Meeting{
			Own:    n.name,
			Others: others,
			Limit:  r.meetingTime,
		})
		return err
	})
	for i, n := range offline {
		for _, other := range offline {
			if failed[i][other.name] != "" {
				found.Add(other.name, fmt.Sprintf("does not answer %s on %s:%s", n.name, other.address, machine.Port),
					"open TCP port 7777 in its firewall for the other nodes")
			}
		}
	}
	return err
}

// compareDisks finds out whether the nodes have one disk, before it is erased. Size and serial number
// do not prove that: many virtual disks have the same, or none. So one node writes a value that the
// others have to see.
func compareDisks(ctx context.Context, r request, nodes []*node) (err error) {
	text := "o2cb " + r.unique()
	first := nodes[0]
	probe := machine.Probe{Disk: r.disk, Text: text}
	if r.onlyEmpty { // an interrupted run leaves the probe on the disk
		probe.EmptyFor = r.cluster
	}
	before, err := call(ctx, first, machine.StepWriteProbe, probe)
	if err != nil {
		return err
	}
	defer func() {
		// Restore the original block, even after Ctrl-C.
		restoreErr := do(context.WithoutCancel(ctx), []*node{first}, machine.StepRestore, machine.Probe{
			Disk:   r.disk,
			Before: before,
		})
		err = errors.Join(err, restoreErr)
	}()
	return each(nodes[1:], func(n *node) error {
		seen, err := call(ctx, n, machine.StepReadProbe, r.disk)
		if err == nil && seen != text {
			err = fmt.Errorf("%s on %s is another disk than on %s: it does not show what %s wrote. Nothing was erased. To correct this, %s",
				r.disk, n.name, first.name, first.name, compare)
		}
		return err
	})
}

// compareVolumes proves that the nodes share one disk, when that disk has a volume which compareDisks must not
// overwrite. One node writes heartbeats, and the others have to see them. If no node has mounted the volume, it
// starts a heartbeat for this purpose. done stops that heartbeat, unless a mount has taken it over.
func compareVolumes(ctx context.Context, r request, nodes []*node) (done func(), err error) {
	done = func() {}
	writer := nodes[0]
	if i := slices.IndexFunc(nodes, func(n *node) bool { return n.facts.Mount.Device != "" }); i >= 0 {
		writer = nodes[i]
	} else {
		if err := do(ctx, []*node{writer}, machine.StepBeat, machine.Beating{Cluster: r.cluster, Disk: r.disk}); err != nil {
			return done, err
		}
		done = func() {
			_ = do(context.WithoutCancel(ctx), []*node{writer}, machine.StepBeat, machine.Beating{
				Disk: r.disk,
				Stop: true,
			})
		}
	}
	err = each(nodes, func(n *node) error {
		if n == writer {
			return nil
		}
		seen, err := call(ctx, n, machine.StepSee, machine.Sight{Disk: r.disk, Number: writer.number})
		if err == nil && !seen {
			err = fmt.Errorf("%s on %s is another disk than on %s: it does not show the heartbeat of %s; nothing was mounted there",
				r.disk, n.name, writer.name, writer.name)
		}
		return err
	})
	if err != nil {
		done()
	}
	return done, err
}

// shareFile has one node write a file that all others have to see.
func shareFile(ctx context.Context, r request, nodes []*node) (err error) {
	proof := machine.Proof{Path: filepath.Join(r.mount, ".o2cb-init"), Text: r.unique()}
	if err := do(ctx, nodes[:1], machine.StepWrite, proof); err != nil {
		return err
	}
	defer func() {
		proof.Remove = true
		removed := do(context.WithoutCancel(ctx), nodes[:1], machine.StepWrite, proof)
		err = errors.Join(err, removed)
	}()
	return do(ctx, nodes[1:], machine.StepCheck, proof)
}
