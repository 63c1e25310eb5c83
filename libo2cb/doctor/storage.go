// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/blockdev"
)

// storage asks whether a disk that is only slow for a while makes this node reset itself: what
// lies under a heartbeat has to give a lost request up, and try again, before the node counts
// as dead.
func (e *examination) storage(context.Context) []Result {
	const check = "storage"
	c := e.status.Cluster
	if c == nil || len(c.Regions) == 0 {
		return nil
	}
	var results []Result
	for _, r := range c.Regions {
		for _, l := range e.limits(r.Device, max(c.Timing.DeadTimeS/2, 1)) {
			if l.seconds < c.Timing.DeadTimeS {
				continue
			}
			results = append(results, Result{check, Warning, "disk-timeout-too-long", r.Device,
				fmt.Sprintf("%s: %s for %d s, and this node resets itself after %d s without a heartbeat", r.Device, l.what, l.seconds, c.Timing.DeadTimeS),
				fmt.Sprintf("%s; or set O2CB_HEARTBEAT_THRESHOLD=%d and restart the cluster, on all nodes together", l.fix, threshold(l.seconds))})
		}
	}
	return orOK(results, check, fmt.Sprintf("a disk may be silent for %d s", c.Timing.DeadTimeS))
}

// threshold returns the smallest dead_threshold with which a node lives longer without its disk:
// (threshold - 1) x 2 seconds, o2hb_write_timeout in fs/ocfs2/cluster/heartbeat.c.
func threshold(seconds int) int { return seconds/2 + 2 }

// limit is how long something under a disk keeps a request that gets no answer.
type limit struct {
	what    string
	seconds int
	fix     string
}

// limits returns those of a block device and of all that it is built on. Their fixes set them to safe seconds.
func (e *examination) limits(device string, safe int) []limit {
	if device == "" {
		return nil
	}
	// .../host3/session1/target3:0:0/3:0:0:0/block/sdb/sdb1
	at, err := blockdev.ByName(e.root, device).Resolve()
	if err != nil {
		return nil
	}
	var found []limit
	for _, p := range at.Slaves() {
		found = append(found, e.limits(p.Name(), safe)...)
	}
	disk, name, _ := strings.Cut(string(at), "/block/")
	if seconds := number(filepath.Join(disk, "timeout")); seconds > 0 {
		found = append(found, limit{"the kernel waits for a lost request", seconds,
			fmt.Sprintf("echo %d >/sys/class/block/%s/device/timeout, and keep that with a udev rule", safe, strings.Split(name, "/")[0])})
	}
	for dir := disk; len(dir) > 1; dir = filepath.Dir(dir) {
		session := filepath.Base(dir)
		if !strings.HasPrefix(session, "session") {
			continue
		}
		if seconds := number(e.path(filepath.Join("sys/class/iscsi_session", session, "recovery_tmo"))); seconds > 0 {
			// A change of iscsid.conf reaches neither the session nor a target that was discovered before.
			found = append(found, limit{"iSCSI keeps requests while its connection is broken", seconds,
				fmt.Sprintf("echo %d >/sys/class/iscsi_session/%s/recovery_tmo && iscsiadm -m node -o update -n node.session.timeo.replacement_timeout -v %[1]d", safe, session)})
		}
	}
	return found
}

// number returns the number in a file, 0 when there is none.
func number(path string) int {
	text, _ := os.ReadFile(path)
	n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return n
}
