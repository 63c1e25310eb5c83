// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
)

// storage checks that a short stall of a disk does not reset this node. Each layer below a heartbeat must time out
// and retry a lost request before the dead time is over.
func (e *examination) storage(context.Context) []Result {
	const check = "storage"
	c := e.status.Cluster
	if c == nil || len(c.Regions) == 0 {
		return nil
	}
	var results []Result
	for _, r := range c.Regions {
		for _, l := range e.ioTimeouts(r.Device, max(c.Timing.DeadTimeS/2, 1)) {
			if l.seconds < c.Timing.DeadTimeS {
				continue
			}
			results = append(results, Result{
				Check:   check,
				State:   Warning,
				Code:    "disk-timeout-too-long",
				Subject: r.Device,
				Found: fmt.Sprintf("%s: %s for %d s, and this node resets itself after %d s without a heartbeat",
					r.Device, l.what, l.seconds, c.Timing.DeadTimeS),
				Fix: fmt.Sprintf("%s; or set O2CB_HEARTBEAT_THRESHOLD=%d and restart the cluster, on all nodes together",
					l.fix, minDeadThreshold(l.seconds)),
			})
		}
	}
	return orOK(results, check, fmt.Sprintf("the cluster tolerates a disk outage of %d s", c.Timing.DeadTimeS))
}

// minDeadThreshold returns the smallest dead_threshold with which a node survives a disk stall of the given
// length. A node resets after (threshold - 1) x 2 seconds: o2hb_write_timeout in fs/ocfs2/cluster/heartbeat.c.
func minDeadThreshold(seconds int) int { return seconds/2 + 2 }

// ioTimeout is the time for which a storage layer waits for an unanswered request.
type ioTimeout struct {
	what    string
	seconds int
	fix     string
}

// ioTimeouts returns the timeouts of a block device and of its underlying
// devices. The argument safe is the number of seconds that their fixes
// recommend.
func (e *examination) ioTimeouts(device string, safe int) []ioTimeout {
	if device == "" {
		return nil
	}
	// The device's path in sysfs shows the layers below it, such as
	// .../host3/session1/target3:0:0/3:0:0:0/block/sdb/sdb1. The part before
	// /block/ is the SCSI device, and a directory sessionN is an iSCSI session.
	at, err := blockdev.ByName(e.root, device).Resolve()
	if err != nil {
		return nil
	}
	var found []ioTimeout
	for _, p := range at.Slaves() {
		found = append(found, e.ioTimeouts(p.Name(), safe)...)
	}
	disk, name, _ := strings.Cut(string(at), "/block/")
	if seconds := readNumber(filepath.Join(disk, "timeout")); seconds > 0 {
		found = append(found, ioTimeout{"the kernel waits for a lost request", seconds,
			fmt.Sprintf("echo %d >/sys/class/block/%s/device/timeout, and keep that with a udev rule",
				safe, strings.Split(name, "/")[0])})
	}
	for dir := disk; len(dir) > 1; dir = filepath.Dir(dir) {
		session := filepath.Base(dir)
		if !strings.HasPrefix(session, "session") {
			continue
		}
		if seconds := readNumber(e.path(filepath.Join("sys/class/iscsi_session", session, "recovery_tmo"))); seconds > 0 {
			// A change of iscsid.conf reaches neither the session nor a target that was discovered before.
			found = append(found, ioTimeout{"iSCSI keeps requests while its connection is broken", seconds,
				fmt.Sprintf("echo %d >/sys/class/iscsi_session/%s/recovery_tmo && iscsiadm -m node -o update -n node.session.timeo.replacement_timeout -v %[1]d",
					safe, session)})
		}
	}
	return found
}

// readNumber returns the number in a file, or 0 if it cannot be read.
func readNumber(path string) int {
	text, _ := os.ReadFile(path)
	n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return n
}
