// SPDX-License-Identifier: Apache-2.0

package power

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// This file lets an administrator's command talk to two other processes on the same machine, through files in
// host.RunDir. Each file's name begins with the number of the node that is being fenced.
//
//   - A command locks N.command while it switches the node off. The node then falls silent, and without the lock
//     the service would fence it first, with the wrong cause.
//   - The start of a heartbeat locks N.awaited while it waits for a silent node. It has no region yet, so a
//     command cannot end that wait by ending the node's heartbeat.
//   - Instead the command writes to N.off when the node was proven to be off.
//
// The first two use locks because, unlike a process ID, a lock cannot outlive a killed process.

const waiterSuffix = ".awaited"

func commandFile(m host.Machine, node int) string {
	return m.Path(host.RunDir, strconv.Itoa(node)+".command")
}

func waiterFile(m host.Machine, node int) string {
	return m.Path(host.RunDir, strconv.Itoa(node)+waiterSuffix)
}

func proofFile(m host.Machine, node int) string {
	return m.Path(host.RunDir, strconv.Itoa(node)+".off")
}

// announceCommand keeps the service on this machine from fencing a node, until done is called or this process ends.
func announceCommand(m host.Machine, node int) (done func()) {
	f, err := os.OpenFile(commandFile(m, node), os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		return func() {} // without the folder no service runs
	}
	_ = lockfile.LockSole(f) // if another command has the lock, that one keeps the service away
	return func() { _ = f.Close() }
}

// commandRuns reports whether a command on this machine is switching a node off.
func commandRuns(m host.Machine, node int) bool {
	return isLocked(commandFile(m, node), unix.LOCK_SH)
}

// AnnounceWait tells the commands on this machine that a start waits for a node, until done is called or this process ends.
func AnnounceWait(m host.Machine, node int) (done func()) {
	f, err := os.OpenFile(waiterFile(m, node), os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		return func() {} // the start then waits the whole dead time
	}
	_ = unix.Flock(int(f.Fd()), unix.LOCK_SH) // this can block, but isAwaited holds its lock only for a moment
	return func() { _ = f.Close() }
}

// isAwaited reports whether a start on this machine waits for a node.
func isAwaited(m host.Machine, node int) bool {
	return isLocked(waiterFile(m, node), unix.LOCK_EX)
}

// Awaited returns the nodes for which a start is waiting. Only root sees them.
func Awaited(m host.Machine) (nodes []int) {
	files, _ := filepath.Glob(m.Path(host.RunDir, "*"+waiterSuffix))
	for _, file := range files {
		node, err := strconv.Atoi(strings.TrimSuffix(filepath.Base(file), waiterSuffix))
		if err == nil && isAwaited(m, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// isLocked reports whether a file has a lock that conflicts with the mode how.
func isLocked(file string, how int) bool {
	locked, _ := lockfile.IsLocked(file, how) // a missing file has no lock
	return locked
}

// publish passes the time of the proof to the starts that wait for its node.
func (p proof) publish() error {
	return smallfile.Write(proofFile(p.Machine, p.node), fmt.Appendln(nil, p.at.UnixNano()), 0o600)
}

// ProvenOff reports whether a command has just proven that a node is off. silent is for how long the caller has seen
// no activity of that node.
func ProvenOff(m host.Machine, node int, silent time.Duration) bool {
	text, _ := smallfile.Read(proofFile(m, node))
	nanos, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return false
	}
	age := m.Since(time.Unix(0, nanos))
	if age > proofLife {
		// The node may have booted again.
		return false
	}
	// A command on a node without a region has read no heartbeats, and may have missed that the node runs. So the
	// caller's own readings must show a silence that began well before the proof.
	return silent >= age+After
}
