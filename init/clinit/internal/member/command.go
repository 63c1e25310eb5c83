// SPDX-License-Identifier: Apache-2.0

package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// This file has the administrator's commands. Each sets a desired state that all nodes store, except a move, whose
// target the next owner clears. The error board.ErrAlone means that no other node has stored the command yet. It
// applies anyway.

// errNotMember means that this node has left the cluster since the caller's Wait returned.
var errNotMember = errors.New("this node has left the cluster")

// applyCommand changes the desired state under key by calling write. It then applies the result to the view at once,
// without waiting for a poll.
func (m *Member) applyCommand(
	ctx context.Context,
	key string,
	write func(context.Context, *board.Store) error,
	apply func(*View, decide.DesiredState),
) error {
	s := m.session()
	if s == nil {
		return errNotMember
	}
	err := write(ctx, s.store)
	if err != nil && !errors.Is(err, board.ErrAlone) {
		return err
	}
	desired, readErr := s.store.Look(ctx, key)
	if readErr != nil {
		return readErr
	}
	m.update(func(v *View) {
		v.SaveErr = s.store.Unsaved()
		apply(v, desired)
	})
	return err
}

// SetLevel sets the desired level of a group.
func (m *Member) SetLevel(ctx context.Context, group, level string) error {
	write := func(ctx context.Context, store *board.Store) error { return store.Set(ctx, group, level) }
	return m.applyCommand(ctx, group, write, m.groupUpdater(group))
}

// Freeze freezes or thaws a group. No node starts, stops or moves a frozen group.
func (m *Member) Freeze(ctx context.Context, group string, frozen bool) error {
	write := func(ctx context.Context, store *board.Store) error { return store.Freeze(ctx, group, frozen) }
	return m.applyCommand(ctx, group, write, m.groupUpdater(group))
}

func (m *Member) groupUpdater(group string) func(*View, decide.DesiredState) {
	return func(v *View, desired decide.DesiredState) {
		g := v.Groups[group]
		g.Known, g.Desired = true, newer(g.Desired, desired)
		m.setGroup(group, g)
	}
}

// newer returns the newer of two desired states. What a poll has read can be older than a command that ran on this
// node meanwhile.
func newer(a, b decide.DesiredState) decide.DesiredState {
	if a.Serial > b.Serial {
		return a
	}
	return b
}

// Drain drains or undrains a node. A drained node runs no cluster groups. An empty node means this one.
func (m *Member) Drain(ctx context.Context, node string, drained bool) error {
	level := drainLevel
	if !drained {
		level = "in use"
	}
	write := func(ctx context.Context, store *board.Store, key string) error { return store.Set(ctx, key, level) }
	return m.applyNodeCommand(ctx, node, write)
}

// DrainIf drains a node unless may, which gets the drained nodes, returns an error. A cluster-wide lock keeps two
// nodes from draining at once, each counting on the other to take its groups.
func (m *Member) DrainIf(ctx context.Context, node string, may func(drained []string) error) error {
	s := m.session()
	if s == nil {
		return errNotMember
	}
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	hold, err := s.domain.Lock(limited, "drain", libo2dlm.Exclusive)
	if err != nil {
		return fmt.Errorf("wait for the drain of another node: %w", err)
	}
	defer hold.Release()
	var drained []string
	for _, other := range m.names.all() {
		desired, err := m.nodeDesired(ctx, s, other)
		if err != nil {
			return err
		}
		if desired.Level == drainLevel {
			drained = append(drained, m.names.resolve(other))
		}
	}
	if err := may(drained); err != nil {
		return err
	}
	return m.Drain(ctx, node, true)
}

// FreezeNode freezes or thaws the local groups of a node.
func (m *Member) FreezeNode(ctx context.Context, node string, frozen bool) error {
	write := func(ctx context.Context, store *board.Store, key string) error { return store.Freeze(ctx, key, frozen) }
	return m.applyNodeCommand(ctx, node, write)
}

// applyNodeCommand is applyCommand for the desired state of a node.
func (m *Member) applyNodeCommand(
	ctx context.Context, node string, change func(ctx context.Context, store *board.Store, key string) error,
) error {
	node = m.names.resolve(cmp.Or(node, m.Node))
	write := func(ctx context.Context, store *board.Store) error {
		err := change(ctx, store, nodeKey(node))
		// Repeat the command for the node's host name, which a daemon uses if it started without cluster.conf.
		for _, host := range m.names.knownNames(node)[1:] {
			if failed := change(ctx, store, nodeKey(host)); failed != nil && !errors.Is(failed, board.ErrAlone) {
				return failed
			}
		}
		return err
	}
	return m.applyCommand(ctx, nodeKey(node), write, func(v *View, desired decide.DesiredState) {
		if node == m.Node {
			v.setDrained(desired)
		}
	})
}

// Halt stops all cluster groups on all nodes, or lets them run again.
func (m *Member) Halt(ctx context.Context, halted bool) error {
	level := haltLevel
	if !halted {
		level = "formed"
	}
	write := func(ctx context.Context, store *board.Store) error { return store.Set(ctx, haltKey, level) }
	return m.applyCommand(ctx, haltKey, write, (*View).setHalted)
}

// CheckNode returns an error if the cluster has no node of that name. It accepts "".
func (m *Member) CheckNode(node string) error {
	if all := m.Nodes(); node != "" && len(all) > 0 && !slices.Contains(all, node) {
		return fmt.Errorf("the cluster has no node %s; it has %s", node, strings.Join(all, ", "))
	}
	return nil
}

// Move asks the holder of a group to hand it over: to the node to, or to any other if that is empty. It returns a
// message for the administrator.
func (m *Member) Move(ctx context.Context, group, to string) (message string, err error) {
	s := m.session()
	if s == nil {
		return "", errNotMember
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	desired, err := s.store.Look(ctx, group)
	if err != nil {
		return "", err
	}
	if desired.Frozen {
		return "", fmt.Errorf("it is frozen; to unfreeze it, type: clinit thaw %s", group)
	}
	// First refuse a move that could not complete. Nothing has been changed yet.
	k := owner.Keeper{Domain: s.domain, Group: group}
	name := "" // the name that the target's daemon uses for itself
	if to != "" {
		name, err = m.checkTarget(ctx, s, m.names.resolve(to))
		if err != nil {
			return "", err
		}
	}
	if err := m.checkNotHung(m.group(group).Holder); err != nil {
		return "", err
	}
	if err := m.checkOwnerHasDaemon(ctx, s, group, to); err != nil {
		return "", err
	}
	if to != "" {
		// Set the target even if the group is there already: an earlier move may be taking it away.
		if err := errors.Join(board.Write(ctx, s.domain, targetNote(group), name), s.notify(ctx, group)); err != nil {
			return "", err
		}
	} else if holder := m.group(group).Holder; holder != "" {
		// After a recent move to the owner, that node is still the target, and would take the group back at once.
		removed, err := m.removeTarget(s, group, holder)
		if removed {
			err = s.notify(ctx, group)
		}
		if err != nil {
			return "", err
		}
	}
	// The target is published. Now ask the holder to resign.
	atTarget, err := k.Move(ctx, name)
	s.wake()
	m.wakePeers(s)
	switch {
	case atTarget:
		return "the group is already on that node", nil
	case to != "" && errors.Is(err, libo2dlm.ErrNoOwner):
		return "no node has the group now, and " + to + " will take it", nil
	case errors.Is(err, libo2dlm.ErrNoOwner):
		return "", fmt.Errorf("no node runs it now; to see why, type: clstat --why %s", group)
	case err != nil:
		return "", err
	}
	return "the group leaves its node", nil
}

// ReadHolder asks the lock manager for the owner of a group, because the view may not have it yet. It returns "" if
// there is none, or if that is not known.
func (m *Member) ReadHolder(ctx context.Context, group string) string {
	s := m.session()
	if s == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	name, err := (&owner.Keeper{Domain: s.domain, Group: group}).Owner(ctx)
	if err != nil {
		return ""
	}
	return m.names.resolve(name)
}

// daemonStartTimeout is how long a move waits for a daemon that may have just been started.
const daemonStartTimeout = 3 * time.Second

// awaitPeer is like findPeer, but waits for a daemon that may have just been started. It accepts this node too.
func (m *Member) awaitPeer(ctx context.Context, s *session, node string) (p peer, present bool, err error) {
	if node == m.Node {
		return peer{name: node}, true, nil
	}
	for began := time.Now(); ; time.Sleep(m.PollInterval / 4) {
		p, present, err = m.findPeer(ctx, s, node)
		if err != nil || present || time.Since(began) > daemonStartTimeout {
			return p, present, err
		}
	}
}

// checkOwnerHasDaemon refuses to move a group that a daemon has left running when it ended. The request would be lost,
// because it is addressed to that daemon's lease, and the next daemon acquires a new one.
func (m *Member) checkOwnerHasDaemon(ctx context.Context, s *session, group, to string) error {
	o, err := s.lease(group).Owner(ctx)
	node := m.names.resolve(string(o.Info))
	if err != nil || node == m.names.resolve(to) {
		return nil // no request is needed, or Move gets the same error
	}
	if !s.heldByDaemon(ctx, group, o.Token) {
		return nil // another program answers the request itself
	}
	_, present, err := m.awaitPeer(ctx, s, node)
	if err == nil && !present {
		return fmt.Errorf("clinit does not run on its node %s; start clinit there, and then repeat this command", node)
	}
	return err
}

// checkTarget refuses a node that would not take a group, because the group would then run nowhere for some time. It
// returns the name that the daemon of that node uses for itself.
func (m *Member) checkTarget(ctx context.Context, s *session, node string) (name string, err error) {
	p, present, err := m.awaitPeer(ctx, s, node)
	if err != nil {
		return "", err
	}
	if !present {
		return "", fmt.Errorf("clinit is not in the cluster on node %s; type there: clform", node)
	}
	if err := m.checkNotHung(node); err != nil {
		return "", err
	}
	desired, err := m.nodeDesired(ctx, s, node)
	if err == nil && desired.Level == drainLevel {
		err = fmt.Errorf("node %s is drained; to let it run groups again, type: clinit undrain %[1]s", node)
	}
	return p.name, err
}

func (m *Member) checkNotHung(node string) error {
	if slices.Contains(m.viewWithoutGroups().Hung, node) {
		return errHung(node)
	}
	return nil
}

// ErrHung means that the daemon of another node sends no pulses.
var ErrHung = errors.New("stopped or hangs, or was killed")

func errHung(node string) error {
	return fmt.Errorf("clinit on node %s is %w; restart it there, or continue it with kill -CONT", node, ErrHung)
}

// ResignOrphans releases the leases that a dead daemon has left on this node. No part of these groups may run here.
// It is for a daemon that exits without having joined.
func (m *Member) ResignOrphans(ctx context.Context, groups []string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	domain, err := m.joinUnlessUnsafe(ctx)
	if err != nil {
		m.Log.Warnf("groups %q may stay with this node: %v", groups, err)
		return nil
	}
	defer domain.Close()
	m.names.update(m.Nodes())
	var failed error
	for _, group := range groups {
		k := owner.Keeper{Domain: domain, Group: group, Node: m.Node}
		if name, err := k.Owner(ctx); err == nil && m.names.resolve(name) == m.Node {
			k.Node = name // the previous daemon has used the host name, and is still exiting
		}
		if err := k.Release(ctx); err != nil {
			failed = errors.Join(failed, fmt.Errorf("group %s stays with this node: %w", group, err))
		}
	}
	return failed
}
