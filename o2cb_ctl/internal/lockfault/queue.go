// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb"
)

// This file reads the lock manager's queues from locking_state in debugfs. A suspect is not stuck if a request of
// this node waits in the queue of its lock.

// queuedFile caches the waits that debugfs has shown to be queued. An entry is valid until its thread wakes up.
// Many kernels log a complaint about each read of locking_state, so an ordinary wait must not cause a read at each
// call of Find.
const queuedFile = "/run/o2cb/queued-requests"

// withoutQueued removes the suspects for whose lock a request of this node may be queued. Only an open without
// O_NONBLOCK queues a request. If a sleeper is in such an open, only debugfs can tell whether its request is still
// queued.
func (m machine) withoutQueued(suspects, sleepers []sleeper) []sleeper {
	text, _ := smallfile.Read(queuedFile) // without it, debugfs is read again
	known := strings.Fields(text)
	var queued []string // the new content of queuedFile
	var learned bool    // queued has an entry that known lacks
	domains := map[string]queues{}
	// The function returns true for a suspect whose wait is, or may be, explained.
	suspects = slices.DeleteFunc(suspects, func(s sleeper) bool {
		if !slices.ContainsFunc(sleepers, func(o sleeper) bool { return o.mayQueue && m.mayShareLock(s, o) }) {
			return false
		}
		wait := s.dir + ":" + s.sleeps // identifies one sleep of one thread
		if !slices.Contains(known, wait) {
			q, read := domains[s.lock.domain]
			if !read {
				q = m.queuesOf(s.lock.domain)
				domains[s.lock.domain] = q
			}
			if !slices.ContainsFunc(q.pending, s.lock.mayBe) {
				return !q.complete // only a complete list proves that no request is queued
			}
			learned = true
		}
		queued = append(queued, wait)
		return true
	})
	if learned {
		_ = smallfile.Write(queuedFile, []byte(strings.Join(queued, "\n")), 0o600)
	}
	return suspects
}

// queuesOf returns the queues of a domain. They are empty and incomplete if debugfs cannot be read.
func (m machine) queuesOf(domain string) queues {
	nodes := m.status.Cluster.Nodes
	local := slices.IndexFunc(nodes, func(n libo2cb.NodeStatus) bool { return n.Local })
	if m.status.Stack.DebugFS == "" || local < 0 {
		return queues{}
	}
	// Older kernels crash if the node leaves the domain while locking_state is opened. The open directory prevents that.
	dir, err := unix.Open(filepath.Join(m.status.Stack.DLMFS, domain), unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return queues{}
	}
	defer unix.Close(dir)
	return readQueues(filepath.Join(m.status.Stack.DebugFS, "o2dlm", domain, "locking_state"), nodes[local].Number)
}

// queues is what debugfs says about this node's requests in a domain. A stuck lock may not be listed at
// all, because the lock manager forgets a lock whose first request was refused.
type queues struct {
	pending  []target // the locks for which a request of this node may be pending; a zero target matches any lock
	complete bool     // the list has all locks with an old request
}

// readQueues reads a locking_state twice. The kernel lists the oldest lock first, but ends the list early if the
// lock that it has just listed is removed. If the second list also has the last lock of the first, at least one of
// them includes all older locks.
func readQueues(path string, localNode int) queues {
	first, err := os.ReadFile(path)
	if err != nil {
		return queues{}
	}
	second, err := os.ReadFile(path)
	if err != nil {
		return queues{}
	}
	names, pending := parseState(string(first), localNode)
	namesAgain, pendingAgain := parseState(string(second), localNode)
	complete := len(names) == 0 || slices.Contains(namesAgain, names[len(names)-1])
	return queues{append(pending, pendingAgain...), complete}
}

// parseState returns the names of all locks in a locking_state, and those for which a request of this node may be
// pending. The format is that of dump_lockres in fs/ocfs2/dlm/dlmdebug.c.
func parseState(text string, localNode int) (names []string, pending []target) {
	for _, record := range strings.Split("\n"+text, "\nNAME:")[1:] {
		name, state, _ := strings.Cut(record, "\nLRES:")
		names = append(names, name)
		// The kernel garbles a name that begins with N, because it takes it for one of OCFS2's own. It also cuts
		// each record after a page, so a record of almost that size may lack a request.
		isGarbled := strings.HasPrefix(name, "N")
		switch isCut := len(record) > os.Getpagesize()*9/10; {
		case !isCut && isIdle(state, localNode):
			// Nothing is pending for this lock.
		case isGarbled || isCut:
			// The record is unreliable, so assume a request for any lock.
			pending = append(pending, target{})
		default:
			pending = append(pending, named("", name))
		}
	}
	return names, pending
}

// isIdle reports whether a lock's state has no request of this node, and shows neither a recovery nor a migration.
func isIdle(state string, localNode int) bool {
	const grantedList = 0
	var master, flags, list, level, wanted, node int
	// Each entry begins with the version of its format, which is 1. A flag means that the lock is in a transition.
	if _, err := fmt.Sscanf(state, "1,%d,%d,", &master, &flags); err != nil || flags != 0 {
		return false
	}
	for _, entry := range strings.Split(state, "\nLOCK:")[1:] {
		_, err := fmt.Sscanf(entry, "1,%d,%d,%d,%d,", &list, &level, &wanted, &node)
		if isOwnRequest := node == localNode && list != grantedList; err != nil || isOwnRequest {
			return false
		}
	}
	return true
}
