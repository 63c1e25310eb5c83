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

	"github.com/o2cb-go/o2cb/internal/lockfile"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// The start of a heartbeat waits for silent nodes before its region exists. A command therefore cannot end that
// wait with a note in the region, so the two processes use files. The waiting process locks one file, and the
// command writes the time of its proof to another.

const waiterSuffix = ".awaited"

func waiterFile(m host.Machine, node int) string {
	return m.Path(host.RunDir, strconv.Itoa(node)+waiterSuffix)
}
func proofFile(m host.Machine, node int) string {
	return m.Path(host.RunDir, strconv.Itoa(node)+".off")
}

// AnnounceWait tells the commands on this machine that a start waits for a node, until done is called or this process ends.
func AnnounceWait(m host.Machine, node int) (done func()) {
	f, err := os.OpenFile(waiterFile(m, node), os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		return func() {} // the start waits the dead time
	}
	_ = unix.Flock(int(f.Fd()), unix.LOCK_SH) // isAwaited holds the lock only for a moment
	return func() { _ = f.Close() }
}

func isAwaited(m host.Machine, node int) bool { return isLocked(waiterFile(m, node), unix.LOCK_EX) }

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

// publish passes the proof to the starts that wait for its node.
func (p proof) publish() error {
	return smallfile.Write(proofFile(p.Machine, p.node), fmt.Appendln(nil, p.at.UnixNano()), 0o600)
}

// ProvenOff reports whether a command has just proven that a node is off. silent is the length of the node's silence.
// The command may have read no heartbeats, so the silence must have begun well before its proof.
func ProvenOff(m host.Machine, node int, silent time.Duration) bool {
	text, _ := smallfile.Read(proofFile(m, node))
	at, err := strconv.ParseInt(text, 10, 64)
	age := m.Since(time.Unix(0, at))
	return err == nil && age <= proofLife && silent >= age+After
}
