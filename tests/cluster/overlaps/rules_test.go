// SPDX-License-Identifier: Apache-2.0

package overlaps

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// check applies the rules that the steps have not checked themselves.
func (g *game) check() {
	if len(g.joiners) > 0 {
		time.Sleep(3 * time.Second) // the program may be about to restart and join
	}
	for _, joiner := range g.joiners {
		joiner.Kill(syscall.SIGKILL)
		if r := g.await("the program", joiner); strings.Contains(r.Stdout, granted) && !g.mayKeepOnlyPrivate() {
			g.Error("the lock has had two holders")
		}
	}
	g.stopClinit()
	g.node.MustShell("o2cb_ctl ocfs2-step stop") // ends the late mounts of start-ocfs2

	var strays []string
	rig.Poll(time.Minute, time.Second, func() bool {
		strays = g.strayHeartbeats()
		return len(strays) == 0
	})
	if len(strays) > 0 {
		g.Errorf("heartbeats without a reason: %s\n%s", strings.Join(strays, "; "), g.node.Shell("dmesg | tail; ps -e -o pid,stat,args | grep -v '\\['").Stdout)
	}

	if r := g.node.Shell("o2cb_ctl online && { mountpoint -q /a || mount /a; } && cat /a/file"); r.Status != 0 {
		g.Errorf("online and a mount fail afterwards: %s", r.Stderr)
	}

	if file := g.watcher.Stdout(); file != "" {
		g.Errorf("ocfs2-tools has started a region without our checks: %s", file)
	}
	death := regexp.MustCompile(`.*(?:evicted node 1 |Begin replay journal \(node 1,).*`)
	if line := death.FindString(g.node.MustRun("dmesg").Stdout); line != "" {
		g.Errorf("%s was taken for dead: %s", g.other.Name(), line)
	}
	select {
	case <-g.holder.Done():
		g.Errorf("the program on %s has ended: %s", g.other.Name(), g.holder.Stderr())
	default:
	}
}

// strayHeartbeats describes each local heartbeat that has more references than users, or none.
func (g *game) strayHeartbeats() (strays []string) {
	if g.begins("global") {
		return nil
	}
	var heartbeats []libo2cb.Heartbeat
	if err := json.Unmarshal([]byte(g.node.MustShell("o2cb_ctl heartbeat status --json").Stdout), &heartbeats); err != nil {
		g.Fatalf("%v", err)
	}
	mounts := g.node.MustRun("cat", "/proc/mounts").Stdout
	for _, h := range heartbeats {
		for i, volume := range volumes {
			if filepath.Base(g.cluster.Disk(i)) != h.Device {
				continue
			}
			users := g.count("start-heartbeat", volume)
			if g.begins("beating:" + volume) {
				users++
			}
			if strings.Contains(mounts, " /"+volume+" ocfs2 ") {
				users++
			}
			if h.Leftover && (g.has("join") || g.begins("clinit") || g.has("start-clinit")) { // an unmount has kept it for their locks
				users++
			}
			if h.References > users || h.References == 0 {
				strays = append(strays, fmt.Sprintf("/%s has %d users, but %+v", volume, users, h))
			}
		}
		if h.Device == "" {
			strays = append(strays, h.Region+" has no device")
		}
	}
	return strays
}
