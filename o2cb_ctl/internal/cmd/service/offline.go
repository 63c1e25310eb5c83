// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	clustercmd "github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/cluster"
)

// stop takes the cluster offline and unloads the stack. If the cluster is in use, it fails and
// changes nothing. If only the driver is in use, it leaves the driver loaded and succeeds.
func (s *service) stop() error {
	if err := s.offline(); err != nil {
		return err
	}
	err := s.removeDriver()
	if needsDriver(err) {
		fmt.Fprintf(s.Std.Err, "o2cb_ctl: the cluster is stopped, and the driver stays: %s\n", cli.Visible(err.Error()))
		return nil
	}
	return err
}

// unload is like stop, but also fails if only the driver is in use.
func (s *service) unload() error {
	if s.checkOffline() == nil { // otherwise offline fails below, and names the cluster's users
		if err := s.DryRun(true).CheckUnload(s.ctx); err != nil {
			return err
		}
	}
	if err := s.offline(); err != nil {
		return err
	}
	return s.removeDriver()
}

// needsDriver reports whether an unload failed because of a user that needs no cluster: a
// single-node volume, or a process in one of the stack's file systems.
func needsDriver(err error) bool {
	var holders *stack.InUseError
	switch {
	case errors.As(err, new(*libo2cb.InUseError)):
		return false
	case errors.As(err, &holders):
		return len(holders.Clusters) == 0
	}
	return errors.Is(err, unix.EBUSY)
}

// checkOffline returns an error if the cluster has users other than the service's own heartbeats.
func (s *service) checkOffline() error {
	have, err := s.Manager(true).Registered()
	if err != nil || !s.appliesTo(have) {
		return err
	}
	err = s.DryRun(true).CheckOffline(s.ctx)
	if own, failure := s.ownHeartbeats(err); failure != nil || len(own) > 0 {
		return failure
	}
	return err
}

// appliesTo reports whether a stopping action applies to the kernel's cluster. Without a name it
// applies to any cluster.
func (s *service) appliesTo(have *cluster.Cluster) bool {
	return have != nil && (s.named == "" || s.named == have.Name)
}

// offline removes the cluster from the kernel, unless it is in use.
func (s *service) offline() error { return s.takeDown(&clustercmd.Force{}) }

// forceOffline is like offline, but first evicts the cluster's users.
func (s *service) forceOffline() error {
	return s.takeDown(&clustercmd.Force{On: true, Grace: libo2cb.DefaultGrace})
}

// takeDown removes the selected cluster from the kernel. It succeeds if that cluster is not
// registered.
func (s *service) takeDown(force *clustercmd.Force) error {
	have, err := s.Manager(true).Registered()
	if err != nil {
		return err
	}
	before, err := s.Manager(true).Status(s.ctx)
	if err != nil {
		return err
	}
	switch {
	case have == nil:
		s.sayCleaned(before)
		// A pending mount could start the cluster. The error is ignored, because only root can
		// cancel one.
		_ = latemount.CancelAll(s.Root)
		return nil
	case !s.appliesTo(have):
		return nil
	}
	// The service's own heartbeats keep the cluster in use too. They are stopped only after a first attempt has
	// shown that there is no other user, so that a refusal changes nothing.
	done, err := force.Offline(s.ctx, s.Env, have.Name, false)
	if ended, failure := s.stopOwnHeartbeats(err); failure != nil {
		err = failure
	} else if ended {
		done, err = force.Offline(s.ctx, s.Env, have.Name, false)
	}
	if err != nil {
		s.say("Stopping O2CB cluster %s: Failed", have.Name)
		return err
	}
	s.sayCleaned(before)
	if have.Mode() == cluster.GlobalHeartbeat && stopsRegions(done.Steps) {
		s.say(`Stopping global heartbeat on cluster "%s": OK`, have.Name)
	}
	s.say("Stopping O2CB cluster %s: OK", have.Name)
	s.say(`Unregistering O2CB cluster "%s": OK`, have.Name)
	return s.stopMonitor()
}

// sayCleaned prints the C init script's line about lock domains. That script prints it whenever
// dlmfs was mounted, even without a cluster.
func (s *service) sayCleaned(before libo2cb.Status) {
	if before.Stack.DLMFS != "" {
		s.say("Clean userdlm domains: OK")
	}
}

func stopsRegions(steps []plan.Step) bool {
	return slices.ContainsFunc(steps, func(step plan.Step) bool { return step.Kind == plan.StopRegions })
}
