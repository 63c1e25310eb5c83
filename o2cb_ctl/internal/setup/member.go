// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/remote"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/setup/machine"
)

func newNode(env *front.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "node", Short: "Add a machine to the running cluster, or remove one"}
	add := &session{env: env}
	adding := &cobra.Command{
		Use:   "add NODE[=ADDRESS]",
		Short: "Add a machine to the running cluster, and mount its volumes there",
		Long: `add is typed on a machine that is in the cluster. It looks at the new one and at all
others, as init does. Then it gives all of them the new configuration, starts the
cluster on the new machine, and mounts the volumes there that this machine has mounted.
The cluster is online all the time.

Exit status:
  0  the machine is in the cluster
  1  something is in the way, or a step failed; the message says what to do`,
		Example: `  o2cb_ctl node add gamma`,
		Args:    cobra.ExactArgs(1),
		RunE:    withSignals(add.addMember),
	}
	add.add(adding.Flags())
	remove := &session{env: env}
	removing := &cobra.Command{
		Use:   "remove NODE",
		Short: "Take a machine out of the running cluster",
		Long: `remove is typed on another machine of the cluster. It moves the groups of clinit away
from the machine, unmounts its volumes and stops the cluster there. Then it removes the
machine from the configuration of the others. If the machine is off, remove waits until
the cluster has declared it dead.

Exit status:
  0  the machine is no longer in the cluster
  1  refused, or a step failed; the message says what to do`,
		Example: `  o2cb_ctl node remove gamma`,
		Args:    cobra.ExactArgs(1),
		RunE:    withSignals(remove.removeMember),
	}
	remove.add(removing.Flags())
	cmd.AddCommand(adding, removing)
	return cmd
}

func withSignals(do func(context.Context, string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx, stop := cli.CatchSignals(cmd.Context())
		defer stop()
		return do(ctx, args[0])
	}
}

// members is the cluster of this machine.
type members struct {
	own     *node
	all     []*node // own, too
	file    *conf.File
	running *cluster.Cluster
	mounts  []stack.Mount
}

// members reads the cluster that this machine is in.
func (s *session) members(ctx context.Context) (*members, error) {
	status, err := s.env.Manager(false).Status(ctx)
	if err != nil {
		return nil, err
	}
	if !status.Online {
		return nil, errors.New("this machine is in no cluster; type this on one that is, or make a cluster with o2cb_ctl init")
	}
	config, err := build.Read("/")
	if err != nil {
		return nil, err
	}
	file, findings := conf.Parse(clusterFile, []byte(config.Cluster))
	if err := findings.Err(); err != nil {
		return nil, err
	}
	running, err := s.env.Manager(false).Registered()
	if err != nil {
		return nil, err
	}
	s.r.cluster = running.Name
	c := file.Cluster(running.Name)
	if c == nil {
		return nil, fmt.Errorf("the cluster %s is online, but %s does not have it", running.Name, clusterFile)
	}
	m := &members{file: file, running: running, mounts: status.Mounts}
	for _, member := range c.Nodes {
		n := &node{name: member.Name, number: member.Number, address: member.Address}
		m.all = append(m.all, n)
		if local := running.Local(); local != nil && local.Name == member.Name {
			m.own = n
		}
	}
	if m.own == nil {
		return nil, fmt.Errorf("%s does not have this machine", clusterFile)
	}
	return m, nil
}

// addMember brings a machine into the cluster of this one.
func (s *session) addMember(ctx context.Context, word string) error {
	m, err := s.members(ctx)
	if err != nil {
		return err
	}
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
	shell, err := remote.Open(s.env.Std, s.ssh)
	if err != nil {
		return err
	}
	defer shell.Close()
	found, err := s.login(ctx, shell, append(slices.Clone(m.all), n))
	if err == nil && len(found) == 0 {
		found, err = s.lookAtNew(ctx, m, n)
	}
	if err := s.refuse(found, err); err != nil {
		return err
	}
	text, err := withMember(m.file, s.r.cluster, n)
	if err != nil {
		return err
	}
	steps := []Step{{namesOf(m.all), fmt.Sprintf("add %s, number %d, %s, to the running cluster %s", n.name, n.number, n.address, s.r.cluster)},
		{[]string{n.name}, "join the cluster, now and at each boot"}}
	for _, mount := range m.mounts {
		steps = append(steps, Step{[]string{n.name}, fmt.Sprintf("mount %s, now and at each boot", mount.Target)})
	}
	return s.change(ctx, steps, false, n.name+" is in the cluster "+s.r.cluster, func() error { return s.join(ctx, m, n, text) })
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
func (s *session) lookAtNew(ctx context.Context, m *members, n *node) (problems, error) {
	var found problems
	all := append(slices.Clone(m.all), n)
	err := each(all, func(n *node) (err error) {
		n.facts, err = call(ctx, n, machine.StepLook, machine.Question{Nodes: namesOf(all)})
		return err
	})
	if err != nil {
		return nil, err
	}
	chooseAddresses(all, &found)
	n.checkMachine(s.r, m.own, &found)
	if n.facts.Cluster != m.own.facts.Cluster {
		n.readConfiguration(s.r, &found)
	}
	for _, mount := range m.mounts {
		if err := s.lookAtVolume(ctx, m, n, mount, &found); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// lookAtVolume finds out whether the new machine can mount a volume.
func (s *session) lookAtVolume(ctx context.Context, m *members, n *node, mount stack.Mount, found *problems) error {
	v, err := volume.Open(mount.Source)
	if err != nil {
		return err
	}
	if v.MaxSlots <= len(m.all) {
		found.add(m.own.name, fmt.Sprintf("the volume on %s can be mounted by %d nodes, and the cluster has as many", mount.Target, v.MaxSlots),
			fmt.Sprintf("unmount it on all nodes, then type: tunefs.ocfs2 -N %d %s", max(8, len(m.all)+1), mount.Source))
		return nil
	}
	disk, err := call(ctx, n, machine.StepFind, v.UUID)
	if err != nil {
		found.add(n.name, strings.TrimPrefix(err.Error(), n.name+": "), "see its disks: lsblk")
		return nil
	}
	facts, err := call(ctx, n, machine.StepLook, machine.Question{Disk: disk, Mount: mount.Target})
	if err != nil {
		return err
	}
	n.facts.Disk, n.facts.Mount = facts.Disk, facts.Mount
	r := request{cluster: s.r.cluster, disk: disk, mount: mount.Target}
	n.checkMountPoint(r, false, found)
	if facts.Disk.Volume != nil && !slices.Contains(facts.Disk.Volume.Beating, m.own.number) && !facts.Disk.Volume.Global {
		found.add(n.name, fmt.Sprintf("%s has a copy of the volume on %s: it does not show the heartbeat of %s", disk, mount.Target, m.own.name), "connect the shared disk")
	}
	return nil
}

// join makes a machine a member: the others know it before it starts, or they would refuse it.
func (s *session) join(ctx context.Context, m *members, n *node, text string) error {
	err := s.apply(ctx, m.all, text)
	if err != nil {
		return err
	}
	if err = do(ctx, []*node{n}, machine.StepStart, machine.Membership{Cluster: s.r.cluster, Config: text, Settings: m.own.facts.Settings}); err != nil {
		return err
	}
	for _, mount := range m.mounts {
		v, err := volume.Open(mount.Source)
		if err != nil {
			return err
		}
		disk, err := call(ctx, n, machine.StepFind, v.UUID)
		if err == nil {
			err = do(ctx, []*node{n}, machine.StepMount, machine.Mounting{Disk: disk, UUID: v.UUID, Path: mount.Target})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// apply gives nodes that are online another configuration.
func (s *session) apply(ctx context.Context, nodes []*node, text string) error {
	return do(ctx, nodes, machine.StepApply, machine.Membership{Cluster: s.r.cluster, Config: text})
}

// change shows the steps, asks, and takes them.
func (s *session) change(ctx context.Context, steps []Step, erases bool, done string, do func() error) error {
	report := Report{Cluster: s.r.cluster, Problems: []Problem{}, Steps: steps}
	s.show(steps)
	if s.care.DryRun {
		return s.report(report, front.DryRunDone)
	}
	if len(steps) > 0 {
		if err := s.agree(ctx, erases); err != nil {
			return err
		}
	}
	if err := do(); err != nil {
		return again(err)
	}
	report.Done = true
	return s.report(report, done)
}
