// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/recipient"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// newcomer is a machine to add, with what it gets from the members.
type newcomer struct {
	*node
	mounts []machine.Mounting
	clinit machine.Clinit
	power  *machine.Power // nil: nothing to copy
	units  []string       // that only clinit may start
	notify string         // O2CB_NOTIFY; "": nothing to copy
}

// addMember brings a machine into the cluster of this one.
func (s *session) addMember(ctx context.Context, m *members, word string) error {
	n, err := readNode(word)
	if err != nil {
		return err
	}
	if i := find(m.all, n.name); i >= 0 {
		if m.all[i] == m.own {
			return fmt.Errorf("%s is this machine, which is in the cluster already: name the new one", n.name)
		}
		// From an earlier call that was interrupted.
		n.number, n.address = m.all[i].number, m.all[i].address
		m.all = slices.Delete(m.all, i, i+1)
	} else {
		n.number = freeNumber(m.all)
	}
	if n.number > cluster.MaxNodeNumber {
		return errors.New("the cluster has as many nodes as there can be")
	}
	added := &newcomer{node: n}
	found, err := s.login(ctx, append(slices.Clone(m.all), n))
	for i, p := range found {
		if at := find(m.all, p.Nodes[0]); at >= 0 && m.all[at] != m.own {
			found[i].Fix += "; if it is gone for good, first type: o2cb_ctl node remove " + p.Nodes[0]
		}
	}
	if err == nil && len(found) == 0 {
		found, err = s.lookAtNew(ctx, m, added)
	}
	if err := s.refuse(found, err); err != nil {
		return err
	}
	text, err := withMember(m.file, s.r.cluster, n)
	if err != nil {
		return err
	}
	steps := []Step{{namesOf(m.all), fmt.Sprintf("add %s, number %d, %s, to the running cluster %s", n.name, n.number, n.address, s.r.cluster)}}
	steps = append(steps, describePreparations(newPreparation(s.r, n, m.own))...)
	if step := inheritFencing(m.own, n); step != nil {
		steps = append(steps, *step)
	}
	if added.power != nil {
		steps = append(steps, Step{[]string{n.name}, describePower(*added.power)})
	}
	if added.notify != "" {
		steps = append(steps, Step{[]string{n.name}, "get " + settings.Notify + "=" + recipient.Redact(added.notify)})
	}
	if len(added.units) > 0 {
		steps = append(steps, Step{[]string{n.name}, "stop and disable " + strings.Join(added.units, ", ") + ", which only clinit may start"})
	}
	steps = append(steps, Step{[]string{n.name}, "join the cluster, now and at each boot"})
	for _, mount := range added.mounts {
		steps = append(steps, Step{[]string{n.name}, describeMount(*mount.Like)})
	}
	if added.clinit.Table != "" || len(added.clinit.Packages) > 0 {
		steps = append(steps, Step{[]string{n.name}, describeClinit(added.clinit)})
	}
	return s.change(ctx, steps, false, n.name+" is in the cluster "+s.r.cluster, func() error { return s.join(ctx, m, added, text) })
}

// freeNumber returns the lowest number that no node has. A node 0 makes some kernels hang, so it is
// not used.
func freeNumber(nodes []*node) int {
	number := 1
	for slices.ContainsFunc(nodes, func(n *node) bool { return n.number == number }) {
		number++
	}
	return number
}

// withMember returns the configuration with the new node.
func withMember(file *conf.File, name string, n *node) (string, error) {
	if file.Cluster(name).Node(n.name) == nil {
		if err := file.AddNode(name, cluster.Node{Name: n.name, Number: n.number, Address: n.address, Port: 7777}); err != nil {
			return "", err
		}
	}
	return string(file.Bytes()), nil
}

// lookAtNew returns what keeps a machine from joining.
func (s *session) lookAtNew(ctx context.Context, m *members, n *newcomer) (problems, error) {
	var found problems
	all := append(slices.Clone(m.all), n.node)
	err := each(all, func(n *node) (err error) {
		n.facts, err = call(ctx, n, machine.StepLook, machine.Question{Nodes: namesOf(all)})
		return err
	})
	if err != nil {
		return nil, err
	}
	chooseAddresses(s.r, all, &found)
	n.checkMachine(s.r, m.own, &found)
	if n.facts.Cluster != m.own.facts.Cluster {
		n.readConfiguration(s.r, &found)
	}
	if n.facts.Revision < machine.Revision {
		return found, nil // it lacks the next steps, and checkMachine has reported that
	}
	if err := s.lookAtMounts(ctx, m, n, &found); err != nil {
		return nil, err
	}
	if err := s.lookAtPower(ctx, m, n); err != nil {
		return nil, err
	}
	s.lookAtNotify(m, n)
	err = s.lookAtClinit(ctx, m, n)
	return found, err
}

// join makes a machine a member: the others know it before it starts, or they would refuse it.
func (s *session) join(ctx context.Context, m *members, n *newcomer, text string) error {
	err := s.apply(ctx, m.all, text, "")
	if err != nil {
		return err
	}
	if err := s.prepare(ctx, newPreparation(s.r, n.node, m.own)); err != nil {
		return err
	}
	alone := []*node{n.node}
	if inheritFencing(m.own, n.node) != nil {
		if err := do(ctx, alone, machine.StepSetFencing, *m.own.facts.Fencing); err != nil {
			return err
		}
	}
	if n.power != nil {
		if err := do(ctx, alone, machine.StepSetPower, *n.power); err != nil {
			return err
		}
	}
	// A server that was just installed runs already. With the volume mounted, it could write to the data of the one in the cluster.
	if len(n.units) > 0 {
		if err := do(ctx, alone, machine.StepDisableUnits, n.units); err != nil {
			return err
		}
	}
	if err = do(ctx, alone, machine.StepStart, machine.Membership{Cluster: s.r.cluster, Config: text, Settings: m.own.facts.Settings, Notify: n.notify}); err != nil {
		return err
	}
	for _, mount := range n.mounts {
		if err := do(ctx, alone, machine.StepMount, mount); err != nil {
			return err
		}
	}
	if n.clinit.Table == "" && len(n.clinit.Packages) == 0 {
		return nil
	}
	return s.setUpClinit(ctx, n) // last, because its groups need the volumes
}
