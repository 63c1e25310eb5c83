// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/remote"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/setup/machine"
)

// removeMember takes a machine out of the cluster of this one.
func (s *session) removeMember(ctx context.Context, name string) error {
	m, err := s.members(ctx)
	if err != nil {
		return err
	}
	inFile := find(m.all, name) >= 0
	if left := m.running.Node(name); !inFile && left != nil {
		// An earlier call has changed the file, and then failed.
		m.all = append(m.all, &node{name: left.Name, number: left.Number, address: left.Address})
	}
	i := find(m.all, name)
	switch {
	case i < 0:
		return fmt.Errorf("the cluster %s has no node %s; it has %s", s.r.cluster, name, strings.Join(namesOf(m.all), ", "))
	case m.all[i] == m.own:
		return errors.New("this is that machine: type the command on another one of the cluster")
	}
	gone := m.all[i]
	rest := slices.Delete(slices.Clone(m.all), i, i+1)
	shell, err := remote.Open(s.env.Std, s.ssh)
	if err != nil {
		return err
	}
	defer shell.Close()
	if err := s.refuse(s.login(ctx, shell, rest)); err != nil {
		return err
	}
	unreachable, err := s.login(ctx, shell, []*node{gone})
	if err != nil {
		return err
	}
	if inFile {
		if err := m.file.RemoveNode(s.r.cluster, gone.name); err != nil {
			return err
		}
	}
	text := string(m.file.Bytes())
	first := Step{[]string{gone.name}, "unmount the volumes, and leave the cluster"}
	if len(unreachable) > 0 {
		first.Does = "cannot be reached: wait until the cluster has declared it dead"
	}
	steps := []Step{first, {namesOf(rest), "remove " + gone.name + " from the running cluster " + s.r.cluster}}
	return s.change(ctx, steps, false, gone.name+" is no longer in the cluster "+s.r.cluster, func() error {
		if len(unreachable) > 0 {
			err = s.waitForSilence(ctx, m, gone)
		} else {
			err = do(ctx, []*node{gone}, machine.StepLeave, machine.Leaving{Cluster: s.r.cluster, Mounts: m.mounts})
		}
		if err != nil {
			return err
		}
		// This node is the last: as long as it has the machine, the same command can be typed again.
		others := slices.DeleteFunc(rest, func(n *node) bool { return n == m.own })
		if err := s.apply(ctx, others, text); err != nil {
			return err
		}
		return s.apply(ctx, []*node{m.own}, text)
	})
}

// waitForSilence returns when a node writes no heartbeat any more.
func (s *session) waitForSilence(ctx context.Context, m *members, gone *node) error {
	for _, mount := range m.mounts {
		for {
			beats, err := machine.See(ctx, machine.Sight{Disk: mount.Source, Number: gone.number})
			if err != nil {
				return err
			}
			if !beats {
				break
			}
			s.say("%s still writes heartbeats to %s: it runs, but ssh does not reach it\n", gone.name, mount.Source)
			if err := patience.Sleep(ctx, 10*time.Second); err != nil {
				return err
			}
		}
	}
	return nil
}
