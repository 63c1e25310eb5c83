// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/pacemaker"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/ssh"
)

// notFound is the status of a shell that does not find the program.
const notFound = 127

// call has a node do a step.
func call[Q, A any](ctx context.Context, n *node, step machine.Step[Q, A], question Q) (answer A, err error) {
	text, err := json.Marshal(question)
	if err != nil {
		return answer, err
	}
	out, err := n.ask(ctx, step.Name, text)
	if exit, is := errors.AsType[*exec.ExitError](err); is && exit.ExitCode() == notFound {
		return answer, fmt.Errorf("%s: o2cb is not installed there: install the package that this machine has", n.name)
	}
	if err != nil {
		return answer, fmt.Errorf("%s: %w", n.name, err)
	}
	var reply machine.Reply
	if err := json.NewDecoder(bytes.NewReader(out)).Decode(&reply); err != nil {
		return answer, fmt.Errorf("%s: o2cb_ctl gave an answer that cannot be read: %w", n.name, err)
	}
	if reply.Error != "" {
		return answer, fmt.Errorf("%s: %s", n.name, reply.Error)
	}
	return answer, json.Unmarshal(reply.Result, &answer)
}

// do has nodes do a step that answers nothing, all at the same time.
func do[Q any](ctx context.Context, nodes []*node, step machine.Step[Q, struct{}], question Q) error {
	return each(nodes, func(n *node) error {
		_, err := call(ctx, n, step, question)
		return err
	})
}

// each does something for all nodes at the same time.
func each(nodes []*node, do func(*node) error) error {
	if len(nodes) > 0 && nodes[0].relay != nil {
		defer nodes[0].relay.parallel()()
	}
	var all error
	for _, err := range ssh.Each(nodes, func(_ int, n *node) error { return do(n) }) {
		if all != nil && err != nil {
			err = fmt.Errorf("%w; %w", all, err) // a message has one line
		}
		all = cmp.Or(err, all)
	}
	return all
}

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

// run does what is missing.
func (p plan) run(ctx context.Context, s *session, nodes []*node) error {
	r := s.r
	say := s.say
	first := nodes[0]
	if p.fencing.clear { // first, because compareDisks writes to the disk
		if err := do(ctx, nodes[:1], machine.StepClearKeys, r.disk); err != nil {
			return err
		}
		say("%s: removed the keys from %s\n", first.name, r.disk)
	}
	if p.format {
		if err := compareDisks(ctx, r, nodes); err != nil {
			return err
		}
	}
	if err := s.prepare(ctx, p.prepare...); err != nil {
		return err
	}
	if err := s.allowLsblk(ctx, p.lsblk); err != nil {
		return err
	}
	// Before the cluster starts: the next call takes the setting of an existing cluster as the administrator's choice.
	if err := do(ctx, p.fencing.change, machine.StepSetFencing, machine.Fencing{Storage: p.fencing.on}); err != nil {
		return err
	}
	if len(p.watchdog) > 0 {
		if err := do(ctx, p.watchdog, machine.StepSetFencing,
			machine.Fencing{Storage: p.fencing.on, Watchdog: settings.FormatWatchdog(*r.watchdog)}); err != nil {
			return err
		}
	}
	membership := machine.Membership{Cluster: r.cluster, Config: p.config, Settings: p.settings}
	if p.gateway.IsValid() { // before the cluster starts: the next call offers nothing to an existing cluster
		if err := do(ctx, nodes, machine.StepStartWitness, membership); err != nil {
			return err
		}
	}
	if len(p.join) > 0 {
		err := each(p.join, func(n *node) error {
			own := membership
			own.Notify, own.Shared = p.inherited[n].notify, p.inherited[n].changes
			_, err := call(ctx, n, machine.StepStart, own)
			return err
		})
		if err != nil {
			return err
		}
		for _, n := range p.join {
			s.remaining = append(s.remaining, p.inherited[n].tasks...)
		}
		say("%s: in the cluster %s\n", strings.Join(namesOf(p.join), ", "), r.cluster)
	}
	if p.foreign {
		return fmt.Errorf("%s has a volume of Pacemaker; %s", r.disk, pacemaker.ConvertVolume(r.disk))
	}
	var uuid string
	var err error
	if p.format {
		uuid, err = call(ctx, first, machine.StepFormat, machine.Formatting{
			Disk:      r.disk,
			Label:     p.label,
			Cluster:   r.cluster,
			Slots:     p.slots,
			OnlyEmpty: r.onlyEmpty,
		})
		if err != nil {
			return err
		}
		say("%s: made a volume on %s\n", first.name, r.disk)
	} else {
		uuid = first.facts.Disk.Volume.UUID
		if len(p.mount) > 0 {
			done, err := compareVolumes(ctx, r, nodes)
			if err != nil {
				return err
			}
			defer done()
		}
	}
	if err := setLabels(ctx, p.selinux); err != nil || len(p.mount) == 0 {
		return err
	}
	err = do(ctx, p.mount, machine.StepMount, machine.Mounting{Disk: r.disk, UUID: uuid, Path: r.mount})
	if err != nil {
		return err
	}
	say("%s: mounted %s on %s\n", strings.Join(namesOf(p.mount), ", "), r.disk, r.mount)
	return shareFile(ctx, r, nodes)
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
