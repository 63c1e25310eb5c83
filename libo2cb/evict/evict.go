// SPDX-License-Identifier: Apache-2.0

// Package evict ends the use of this node's cluster: it asks processes for their locks,
// terminates and kills those that use a volume or hold a lock, and unmounts the volumes.
//
// To find out who uses the cluster, use package usage, which changes nothing.
package evict

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// Cluster is the part of the kernel's cluster that this package needs.
type Cluster interface {
	// Lock waits until no other process changes the cluster, and keeps others out until unlock.
	Lock(ctx context.Context) (unlock func(), err error)
	// Running returns the cluster, or nil if there is none.
	Running() (*cluster.Cluster, error)
	// StopHeartbeat removes one user of a region, and stops the region if that was the last one.
	// stopped reports whether the region is gone, even if it was gone before.
	StopHeartbeat(ctx context.Context, region string) (stopped bool, err error)
}

// Options configure Run.
type Options struct {
	Root    string // the root directory of the system; "/" for this machine
	Cluster Cluster
	Users   *usage.View
	DLMFS   func() (string, error) // returns the mount point of dlmfs
	Ladder  Ladder
	Observe func(Eviction) // called before each action; may be nil
	Log     logrus.FieldLogger
}

// Run ends all use of the cluster and returns its actions, even after an error. See
// libo2cb.Manager.Evict, which calls it.
func Run(ctx context.Context, o Options) ([]Eviction, error) {
	if o.Observe == nil {
		o.Observe = func(Eviction) {}
	}
	e := &evicting{Options: o, proc: procfs.New(o.Root), done: []Eviction{}}
	err := e.run(ctx)
	if err != nil && len(e.done) > 0 {
		err = e.explain(ctx, err)
	}
	return e.done, err
}

// evicting is the state of one call of Run.
type evicting struct {
	Options
	proc procfs.FS
	done []Eviction
	jobs jobs
}

func (e *evicting) run(ctx context.Context) error {
	if err := e.checkObstacles(ctx); err != nil {
		return err
	}
	if err := cmp.Or(e.checkProc(), e.checkFrozen(ctx)); err != nil {
		return err
	}
	if err := e.users(e.find).evictAll(ctx); err != nil {
		return err
	}
	if err := e.leaveBeforeUnmount(ctx); err != nil {
		return err
	}
	if err := e.unmountAll(ctx); err != nil {
		return err
	}
	return e.stopLocal(ctx)
}

func (e *evicting) users(find finder) *users {
	return &users{ladder: e.Ladder, find: find, send: signalAll, check: e.checkSignals, touch: touchAll, act: e.act}
}

// checkProc fails if the process numbers below the root are those of another system.
func (e *evicting) checkProc() error {
	path := e.proc.Path("proc/self")
	if self, err := os.Readlink(path); err != nil || self != strconv.Itoa(os.Getpid()) {
		return fmt.Errorf("%s is not this process: root %s has the processes of another system, so no process was stopped", path, e.Root)
	}
	return nil
}

// checkFrozen fails while clinit has left groups running. Only their stop lines end them completely.
func (e *evicting) checkFrozen(ctx context.Context) error {
	domains, _ := e.Users.Domains(ctx) // checkObstacles has reported an error
	if domains = slices.DeleteFunc(domains, func(d usage.Domain) bool { return d.Frozen == nil }); len(domains) > 0 {
		return &usage.InUseError{Domains: domains}
	}
	return nil
}

// act records an act, just before it is done.
func (e *evicting) act(a Eviction) {
	e.Log.WithField("act", string(a.Act)).Debug(a.String())
	e.done = append(e.done, a)
	e.Observe(a)
}

// explain adds to an error what is still in use.
func (e *evicting) explain(ctx context.Context, err error) error {
	users, _, findErr := e.Users.Find(context.WithoutCancel(ctx))
	if findErr != nil || users.Empty() {
		return &EvictError{Err: err}
	}
	if have, err := e.Cluster.Running(); err == nil && have != nil {
		users.Cluster = have.Name
	}
	return &EvictError{Err: err, Left: users}
}

// user is a process that uses the cluster.
type user struct {
	pid     int
	start   string // with the pid it identifies the process
	command string
	unit    string // its service of systemd, if any
	uses    []string
	locks   []string       // files of locks that it has open
	waits   []usage.Waiter // its threads that wait for locks
}

func (s user) same(t user) bool { return s.pid == t.pid && s.start == t.start }

// among returns the elements of all that are also in some. Their uses are the current ones.
func among(some, all []user) (now []user) {
	for _, a := range all {
		if slices.ContainsFunc(some, a.same) {
			now = append(now, a)
		}
	}
	return now
}

// find returns the processes that use the cluster, sorted by pid.
func (e *evicting) find(ctx context.Context) ([]user, error) {
	users, _, err := e.Users.Find(ctx)
	if err != nil {
		return nil, err
	}
	var found []user
	one := func(pid int, command string) *user {
		for i := range found {
			if found[i].pid == pid {
				return &found[i]
			}
		}
		found = append(found, user{pid: pid, command: command})
		return &found[len(found)-1]
	}
	supervisors := map[int]string{}
	for _, d := range users.Domains {
		for _, h := range d.Holders {
			if !h.Locks() {
				if e.Users.Private() { // otherwise any user may have passed it the directory
					s := one(h.PID, h.Command)
					s.uses = append(s.uses, "domain "+d.Name+" open")
				}
				continue
			}
			s := one(h.PID, h.Command)
			if use := lockUse(h, d.Name); !slices.Contains(s.uses, use) {
				s.uses = append(s.uses, use)
			}
			if h.Job != "" && !dlmfs.IsGate(h.Resource) {
				supervisors[h.PID] = lockUse(h, d.Name)
			}
			s.locks = append(s.locks, filepath.Join(d.Name, h.Resource))
		}
	}
	err = e.jobs.orphans(ctx, e.proc, supervisors, func(pid int, lock string) {
		s := one(pid, procfs.Command(e.proc.Process(pid)))
		s.uses = append(s.uses, "inherited "+lock)
	})
	if err != nil {
		return nil, err
	}
	for _, v := range users.Mounts {
		for _, u := range v.Users {
			s := one(u.PID, u.Command)
			for _, use := range u.Uses {
				s.uses = append(s.uses, fmt.Sprintf("%s on %s", article(use), v.Target))
			}
		}
	}
	for _, w := range users.Waiting {
		s := one(w.PID, w.Command)
		if !slices.ContainsFunc(s.uses, func(use string) bool { return strings.HasPrefix(use, requestPrefix) }) {
			s.uses = append(s.uses, requestPrefix+"a lock")
		}
		s.waits = append(s.waits, w)
	}
	return e.identify(found), nil
}

// requestPrefix begins each use that is a request for a lock.
const requestPrefix = "asked for "

// lockUse describes a lock that a process has open. Gates and helper locks stand for a request.
func lockUse(h usage.Holder, domain string) string {
	switch {
	case h.Requested() != "":
		return requestPrefix + fmt.Sprintf("lock %s of domain %s", h.Requested(), domain)
	case dlmfs.IsGate(h.Resource):
		return requestPrefix + "a lock of domain " + domain
	}
	return fmt.Sprintf("lock %s of domain %s", h.Resource, domain)
}

// article writes a use as "its working directory" or "an open file".
func article(use string) string {
	if use == "open file" {
		return "an " + use
	}
	if use == "mapped file" {
		return "a " + use
	}
	return "its " + use
}

// identify adds the start times of the processes, and drops those that have ended.
func (e *evicting) identify(found []user) (there []user) {
	for _, s := range found {
		st, err := procfs.ReadStat(e.proc.Process(s.pid))
		if err != nil {
			continue
		}
		s.start, s.unit = st.Start, serviceOf(e.proc.Process(s.pid))
		for i, file := range s.locks {
			s.locks[i] = e.lockPath(file)
		}
		there = append(there, s)
	}
	slices.SortFunc(there, func(a, b user) int { return a.pid - b.pid })
	return there
}

// lockPath returns the path of a lock's file, or "" if dlmfs is not mounted.
func (e *evicting) lockPath(file string) string {
	mountPoint, err := e.DLMFS()
	if err != nil {
		return ""
	}
	return filepath.Join(mountPoint, file)
}

// Preview lists what [Run] would do now, without doing it. Run may do less, because a later action
// applies only to what the earlier ones leave. Preview does not list SIGKILL. It returns the errors
// that Run returns before its first action.
func Preview(ctx context.Context, o Options) ([]Eviction, error) {
	e := &evicting{Options: o, proc: procfs.New(o.Root)}
	if err := e.checkObstacles(ctx); err != nil {
		return nil, err
	}
	found, err := e.affected(ctx)
	if err != nil {
		return nil, err
	}
	users, _, err := e.Users.Find(ctx)
	if err != nil {
		return nil, err
	}
	var all []Eviction
	for _, s := range holding(slices.Clone(found)) {
		all = append(all, eviction(Ask, s, o.Ladder.Ask))
	}
	for _, s := range found {
		all = append(all, eviction(Terminate, s, o.Ladder.Terminate))
	}
	for _, v := range slices.Backward(users.Mounts) {
		all = append(all, Eviction{Act: Unmount, Object: v.Target})
	}
	return all, nil
}

// checkObstacles fails if something uses the cluster that Run does not end.
func (e *evicting) checkObstacles(ctx context.Context) error {
	found, err := e.affected(ctx)
	if err != nil {
		return err
	}
	untouchable, err := e.untouchable(os.Getpid())
	if err != nil {
		return err
	}
	more, err := e.Users.Obstacles(ctx)
	if err != nil {
		return err
	}
	return refuseUntouchable(found, untouchable, more)
}

// checkSignals fails if one of the processes must not get a signal.
func (e *evicting) checkSignals(found []user) error {
	untouchable, err := e.untouchable(os.Getpid())
	if err != nil {
		return err
	}
	return refuseUntouchable(found, untouchable, nil)
}

// refuseUntouchable returns an error that names the processes that must not get a signal, and other
// obstacles.
func refuseUntouchable(found []user, untouchable map[int]string, others []usage.Obstacle) error {
	var obstacles []usage.Obstacle
	for _, s := range found {
		if why, ok := untouchable[s.pid]; ok {
			obstacles = append(obstacles, usage.Obstacle{
				What: fmt.Sprintf("process %d (%s), %s, has %s", s.pid, s.command, why, strings.Join(s.uses, ", ")),
				Mend: "let it leave by itself, or run this command from elsewhere"})
		}
	}
	if obstacles = append(obstacles, others...); len(obstacles) > 0 {
		return &ObstacleError{Obstacles: obstacles}
	}
	return nil
}

// untouchable returns the processes that must not get a signal, each with the reason: process 1,
// this process, its ancestors, and the leader of its session.
func (e *evicting) untouchable(self int) (map[int]string, error) {
	why := map[int]string{}
	for pid := self; pid > 0; {
		s, err := procfs.ReadStat(e.proc.Process(pid))
		if errors.Is(err, fs.ErrNotExist) {
			break // an ancestor outside this pid namespace, or one that has just ended
		}
		if err != nil {
			return nil, err
		}
		why[pid] = "which this command runs under"
		if pid == self && s.Session > 0 {
			why[s.Session] = "the leader of this command's session"
		}
		pid = s.Parent
	}
	why[1] = "the system's first"
	why[self] = "this command"
	return why, nil
}
