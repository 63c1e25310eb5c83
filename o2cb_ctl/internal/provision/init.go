// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// Init makes a cluster and mounts a shared volume on its nodes. args are the operands of the verb:
// CLUSTER NODE[=ADDRESS]…. Without nodes, Init reads them from cluster.conf, or asks at a terminal.
func Init(ctx context.Context, o Options, i InitOptions, args []string) error {
	s := &session{
		Options: o,
		local:   i.Local,
		r:       request{disk: i.Disk, mount: i.Mount, erase: i.Erase, slots: i.Slots, fencing: i.Fencing},
	}
	if err := s.r.readWatchdog(i.Watchdog); err != nil {
		return err
	}
	if at := slices.IndexFunc(args, isWatchdogValue); at >= 0 && i.Watchdog == "true" { // the option without a value
		return cli.BadUsage(fmt.Errorf("%q would be the name of a node or of the cluster; write --watchdog-fencing=%[1]s, or --watchdog-fencing=5 if it is a name", args[at]))
	}
	return s.run(ctx, args)
}

// InitOptions are the options that only [Init] has.
type InitOptions struct {
	Disk     string
	Mount    string
	Erase    string // the disk that may be erased without a question
	Slots    int    // 0: chosen by the size of the disk
	Fencing  *bool  // whether to use storage fencing; nil: if the disk supports it
	Watchdog string // a value of O2CB_WATCHDOG_FENCING; "" leaves the setting alone
	Local    bool   // the cluster has only this machine
}

// run completes the operands of init from cluster.conf or by prompting, checks them, and initializes the cluster.
func (s *session) run(ctx context.Context, args []string) error {
	own, err := os.Hostname()
	if err != nil {
		return err
	}
	ask := len(args) == 0 && !s.local && s.Std.CanAsk()
	if len(args) < 2 && !s.local {
		if args, err = completeOperands(clusterFile, args); err != nil {
			return err
		}
	}
	if ask && (len(args) == 0 || s.r.disk == "") {
		if args, err = s.interview(ctx, own, args); err != nil {
			return err
		}
	}
	switch {
	case len(args) == 0:
		return cli.BadUsage(errors.New("name the cluster and its nodes: o2cb_ctl init web alpha beta --disk /dev/sdb1"))
	case len(args) == 1 && s.local:
		short, _, _ := strings.Cut(own, ".")
		args = append(args, short)
	case s.local:
		return cli.BadUsage(errors.New("--local is for this machine alone: name only the cluster"))
	case len(args) == 1:
		return cli.BadUsage(fmt.Errorf("which machines? o2cb_ctl init %s alpha beta; for this one alone add --local",
			args[0]))
	}
	nodes, err := s.r.read(args)
	if err != nil {
		return err
	}
	return s.withShell(func() error { return s.initialize(ctx, nodes) })
}

// completeOperands returns the operands CLUSTER NODE=ADDRESS… for the cluster in the cluster.conf at path. It returns
// args unchanged unless the file has exactly one cluster, or if args name another cluster.
func completeOperands(path string, args []string) ([]string, error) {
	text, _ := os.ReadFile(path) // without it, the caller asks for the operands
	file, findings := conf.Parse(path, text)
	clusters := file.Clusters()
	if len(clusters) != 1 || len(args) > 0 && args[0] != clusters[0].Name {
		return args, nil
	}
	args = []string{clusters[0].Name}
	for _, n := range clusters[0].Nodes {
		args = append(args, n.Name+"="+n.Address.String())
	}
	return args, findings.Err()
}

// initialize looks at the nodes, and does what is missing.
func (s *session) initialize(ctx context.Context, nodes []*node) error {
	if err := s.refuse(s.look(ctx, nodes)); err != nil {
		return err
	}
	s.warnOfKernels(nodes...)
	p, err := newPlan(s.r, nodes)
	if err != nil {
		return err
	}
	if err := s.offerWatchdog(ctx, &p, nodes); err != nil { // first, because it replaces the plan
		return err
	}
	if err := s.offerWitness(ctx, &p, nodes); err != nil {
		return err
	}
	return s.perform(ctx, p, nodes)
}

// perform shows a plan, and takes its steps.
func (s *session) perform(ctx context.Context, p plan, nodes []*node) error {
	done := s.r.mount + " is mounted on " + strings.Join(namesOf(nodes), ", ") + ", and will be after each boot"
	return s.change(ctx, p.steps(s.r, nodes), p.format, done, func() error {
		err := p.run(ctx, s, nodes)
		if err == nil && p.fencing.on && p.fencing.obstacle == "" {
			err = s.confirmProtection(ctx, nodes)
		}
		if err == nil {
			s.adviseClearing(p.fencing, nodes)
		}
		if err == nil && !p.watchdogDeclined {
			s.adviseWatchdog(p.fencing, nodes)
		}
		s.offerAppArmorRule(nodes)
		return err
	})
}

// look logs in on the nodes, collects their facts, and returns the problems that prevent init. It tests the network
// between the nodes only if there is no other problem.
func (s *session) look(ctx context.Context, nodes []*node) (Problems, error) {
	found, err := s.login(ctx, nodes)
	if err != nil || len(found) > 0 {
		return found, err
	}
	question := machine.Question{Nodes: namesOf(nodes), Disk: s.r.disk, Mount: s.r.mount}
	err = each(nodes, func(n *node) (err error) {
		n.facts, err = call(ctx, n, machine.StepLook, question)
		return err
	})
	if err != nil {
		return nil, err
	}
	found = review(s.r, nodes)
	if !s.JSON {
		if err := printNodes(s.Std.Out, nodes); err != nil {
			return nil, err
		}
	}
	if len(found) == 0 {
		err = meet(ctx, s.r, nodes, &found)
	}
	return found, err
}
