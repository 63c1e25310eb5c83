// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb"
)

// queuedFile lists the sleepers whose wait debugfs has explained. That holds until they wake up. Many kernels
// log a complaint about each read of locking_state, so an ordinary wait must not cause one at every verdict.
const queuedFile = "/run/o2cb/queued-requests"

// withoutQueued removes the suspects for whose lock a request of this node may be queued. Such a request belongs
// to an open without O_NONBLOCK. If there is one, only debugfs can tell.
func (m machine) withoutQueued(suspects, sleepers []sleeper) []sleeper {
	text, _ := smallfile.Read(queuedFile) // without it, debugfs is read again
	known := strings.Fields(text)
	var queued []string
	var learned bool
	granted := map[string]map[string]bool{}
	suspects = slices.DeleteFunc(suspects, func(s sleeper) bool {
		if !slices.ContainsFunc(sleepers, func(o sleeper) bool { return o.mayQueue && o.mayWant(s.Lock) }) {
			return false
		}
		wait := s.dir + ":" + s.sleeps
		if !slices.Contains(known, wait) {
			if _, read := granted[s.Domain]; !read {
				granted[s.Domain] = m.grantedLocks(s.Domain)
			}
			if granted[s.Domain][s.Name] {
				return false
			}
			if granted[s.Domain] == nil {
				return true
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

// grantedLocks returns the locks of a domain that this node has at some level, even the lowest, and does not
// convert. It returns nil if debugfs cannot be read.
func (m machine) grantedLocks(domain string) map[string]bool {
	nodes := m.status.Cluster.Nodes
	local := slices.IndexFunc(nodes, func(n libo2cb.NodeStatus) bool { return n.Local })
	if m.status.Stack.DebugFS == "" || local < 0 {
		return nil
	}
	// Older kernels crash if the node leaves the domain while locking_state is opened. The open directory prevents that.
	dir, err := unix.Open(filepath.Join(m.status.Stack.DLMFS, domain), unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(dir)
	return readGranted(filepath.Join(m.status.Stack.DebugFS, "o2dlm", domain, "locking_state"), nodes[local].Number)
}

// readGranted implements grantedLocks. The format is that of dump_lockres in fs/ocfs2/dlm/dlmdebug.c.
func readGranted(path string, localNode int) map[string]bool {
	const grantedList = 0
	granted := map[string]bool{}
	var name string
	var inTransition bool // the lock is being recovered, migrated or converted
	err := procfs.Lines(path, func(line []byte) bool {
		var master, state, list, level, wanted, node int
		switch kind, rest, _ := strings.Cut(string(line), ":"); kind {
		case "NAME":
			name = rest
		case "LRES":
			_, err := fmt.Sscanf(rest, "1,%d,%d,", &master, &state)
			inTransition = err != nil || state != 0
		case "LOCK":
			if _, err := fmt.Sscanf(rest, "1,%d,%d,%d,%d,", &list, &level, &wanted, &node); err == nil && node == localNode {
				granted[name] = list == grantedList && !inTransition
			}
		}
		return true
	})
	if err != nil {
		return nil
	}
	return granted
}
