// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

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
