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

// meet has the nodes that are not in a cluster reach each other on the cluster's port: the kernel's
// node manager uses it once the cluster is online.
func meet(ctx context.Context, r request, nodes []*node, found *problems) error {
	var free []*node
	for _, n := range nodes {
		if len(n.facts.Online) == 0 {
			free = append(free, n)
		}
	}
	if len(free) < 2 {
		return nil
	}
	failed := make([]map[string]string, len(free))
	err := each(free, func(n *node) error {
		others := map[string]netip.Addr{}
		for _, other := range free {
			if other != n {
				others[other.name] = other.address
			}
		}
		var err error
		failed[slices.Index(free, n)], err = call(ctx, n, machine.StepMeet, machine.Meeting{
			Own:    n.name,
			Others: others,
			Limit:  r.meetingTime,
		})
		return err
	})
	for i, n := range free {
		for _, other := range free {
			if failed[i][other.name] != "" {
				found.add(other.name, fmt.Sprintf("does not answer %s on %s:%s", n.name, other.address, machine.Port),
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
	mark := machine.Marked{Disk: r.disk, Text: text}
	if r.onlyEmpty { // an interrupted run leaves the mark on the disk
		mark.EmptyFor = r.cluster
	}
	before, err := call(ctx, first, machine.StepMark, mark)
	if err != nil {
		return err
	}
	defer func() {
		// Also after Ctrl-C.
		back := do(context.WithoutCancel(ctx), []*node{first}, machine.StepRestore, machine.Marked{
			Disk:   r.disk,
			Before: before,
		})
		err = errors.Join(err, back)
	}()
	return each(nodes[1:], func(n *node) error {
		seen, err := call(ctx, n, machine.StepRead, r.disk)
		if err == nil && seen != text {
			err = fmt.Errorf("%s on %s is another disk than on %s: it does not show what %s wrote. Nothing was erased. To correct this, %s",
				r.disk, n.name, first.name, first.name, compare)
		}
		return err
	})
}

// compareVolumes finds out whether the nodes share one disk, when it has a volume that must not get a mark. One node writes
// heartbeats, and the others have to see them. done stops that heartbeat, unless a mount has taken it over.
func compareVolumes(ctx context.Context, r request, nodes []*node) (done func(), err error) {
	done = func() {}
	witness := nodes[0]
	if i := slices.IndexFunc(nodes, func(n *node) bool { return n.facts.Mount.Device != "" }); i >= 0 {
		witness = nodes[i]
	} else {
		if err := do(ctx, []*node{witness}, machine.StepBeat, machine.Beating{Cluster: r.cluster, Disk: r.disk}); err != nil {
			return done, err
		}
		done = func() {
			_ = do(context.WithoutCancel(ctx), []*node{witness}, machine.StepBeat, machine.Beating{
				Disk: r.disk,
				Stop: true,
			})
		}
	}
	err = each(nodes, func(n *node) error {
		if n == witness {
			return nil
		}
		seen, err := call(ctx, n, machine.StepSee, machine.Sight{Disk: r.disk, Number: witness.number})
		if err == nil && !seen {
			err = fmt.Errorf("%s on %s is another disk than on %s: it does not show the heartbeat of %s; nothing was mounted there",
				r.disk, n.name, witness.name, witness.name)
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
