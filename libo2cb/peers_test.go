// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/klog"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// noChild has a program that must not be started.
func noChild() PeerOptions {
	return PeerOptions{Path: "/nowhere/child", Args: []string{"child"}, Patience: 2 * time.Second}
}

// guarded makes the files of a machine whose domain may be joined: the region's
// volume is mounted, and the kernel runs our program at umount.
func guarded(t testing.TB, files map[string]string) (*Manager, string) {
	t.Helper()
	files["proc/sys/fs/ocfs2/nm/hb_ctl_path"] = "/sbin/ocfs2_hb_ctl\n"
	files["sbin/o2cb_ctl"] = ""
	files["sys/class/block/sda1/dev"] = "98:0\n"
	m, root := manager(t, files, Options{})
	if err := os.Symlink("o2cb_ctl", filepath.Join(root, "sbin/ocfs2_hb_ctl")); err != nil {
		t.Fatal(err)
	}
	return m, root
}

// What is not asked is unknown, with the reason, and no child is started.
func TestPeersUnasked(t *testing.T) {
	for name, tt := range map[string]struct {
		files func() map[string]string
		want  string
		peers int
	}{
		"no cluster":    {machine, "no cluster is online", 0},
		"not safe":      {onlineMachine, "last umount would stop the heartbeat", 1},
		"without dlmfs": {func() map[string]string { return unmounted(onlineMachine(), "ocfs2_dlmfs ocfs2_dlmfs") }, "not mounted", 1},
	} {
		m, _ := manager(t, tt.files(), Options{})
		r, err := m.Peers(t.Context(), noChild())
		if err != nil || r.Published || !strings.Contains(r.Reason, tt.want) || len(r.Peers) != tt.peers {
			t.Errorf("%s: %+v, %v", name, r, err)
			continue
		}
		for _, p := range r.Peers {
			if p.Name != "b" || p.State != PeerUnknown || !strings.Contains(p.Reason, tt.want) {
				t.Errorf("%s: %+v", name, p)
			}
		}
	}
}

// unmounted takes the lines with a text out of the mount table.
func unmounted(files map[string]string, text string) map[string]string {
	var kept []string
	for line := range strings.Lines(files["proc/self/mountinfo"]) {
		if !strings.Contains(line, text) {
			kept = append(kept, line)
		}
	}
	files["proc/self/mountinfo"] = strings.Join(kept, "")
	return files
}

// A child that cannot be started is a reason, not a failure of status.
func TestPeersWithoutChild(t *testing.T) {
	m, _ := guarded(t, onlineMachine())
	r, err := m.Peers(t.Context(), noChild())
	if err != nil || r.Published || !strings.Contains(r.Reason, "start /nowhere/child") {
		t.Errorf("%+v, %v", r, err)
	}
}

// A file that changes during a publication is published too, because the old record may have replaced a newer one.
func TestPublishDuringChange(t *testing.T) {
	for change, want := range map[string]int{
		"true": 1,
		"mkdir -p etc/ocfs2/fence; touch etc/ocfs2/fence/b": 2,
		"sed -i s/7777/7778/ etc/ocfs2/cluster.conf":        2,
	} {
		m, root := guarded(t, onlineMachine())
		script := `cd "$0"; echo >>runs; ` + change + `; echo '{"step":"publish"}'`
		r, err := m.Publish(t.Context(), PeerOptions{Path: "/bin/sh", Args: []string{"sh", "-ec", script, root}, Patience: time.Minute})
		runs, _ := os.ReadFile(filepath.Join(root, "runs"))
		if err != nil || !r.Published || len(runs) != want {
			t.Errorf("%s: %d publications, want %d: %+v, %v", change, len(runs), want, r, err)
		}
	}
}

// No node is asked during a change of the cluster.
func TestPeersWaitForAChange(t *testing.T) {
	m, _ := guarded(t, onlineMachine())
	_, unlock, err := m.operations.Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	o := noChild()
	o.Patience = 50 * time.Millisecond
	r, err := m.Peers(t.Context(), o)
	if err != nil || !strings.Contains(r.Reason, "another process is changing the cluster") {
		t.Errorf("%+v, %v", r, err)
	}
}

// What the kernel logged of a node that cannot connect explains it, and keeps
// this one from trying to join.
func TestPeersFromTheLog(t *testing.T) {
	record := func(age time.Duration, text string) string {
		return fmt.Sprintf("5,1,%d,-;%s\n DEVICE=x\n", (klog.Now() - age).Microseconds(), text)
	}
	const timeouts = "o2net: node b (num 1) at 10.0.0.2:7777 uses a heartbeat timeout of 12000 ms, but we use 60000 ms locally. Disconnecting."
	for name, tt := range map[string]struct {
		log   string
		state PeerState
		value string
		asked bool
	}{
		"nothing":            {"", PeerUnknown, "", true},
		"other timeouts":     {record(time.Second, timeouts), PeerDiffers, "7", false},
		"long ago":           {record(time.Hour, timeouts), PeerUnknown, "", true},
		"with other values":  {record(time.Second, strings.Replace(timeouts, "60000", "8000", 1)), PeerUnknown, "", true},
		"no connection":      {record(time.Second, "o2net: No connection established with node 1 after 30.0 seconds"), PeerUnknown, "", false},
		"another node list":  {record(time.Hour, "(mkdir,730,0):dlm_send_nodeinfo:1270 ERROR: node mismatch -22, node 1"), PeerDiffers, "another", true},
		"of an unknown node": {record(time.Second, "(mkdir,730,0):dlm_send_nodeinfo:1270 ERROR: node mismatch -22, node 7"), PeerUnknown, "", true},
	} {
		files := onlineMachine()
		files["dev/kmsg"] = tt.log
		m, _ := guarded(t, files)
		r, err := m.Peers(t.Context(), noChild())
		if err != nil || len(r.Peers) != 1 {
			t.Fatalf("%s: %+v, %v", name, r, err)
		}
		if asked := strings.Contains(r.Reason, "/nowhere/child"); asked != tt.asked {
			t.Errorf("%s: asked is %v, want %v: %s", name, asked, tt.asked, r.Reason)
		}
		p, value := r.Peers[0], ""
		if len(p.Differences) > 0 {
			value = p.Differences[0].Theirs
		}
		if p.State != tt.state || value != tt.value || p.Reason == "" {
			t.Errorf("%s: %+v, want %s %q", name, p, tt.state, tt.value)
		}
	}
}

func TestOwnRecord(t *testing.T) {
	for name, tt := range map[string]struct {
		file string
		runs bool // the file is what runs
		none bool // there is no such file or cluster
	}{
		"as it runs":      {conf2, true, false},
		"other order":     {conf2[strings.Index(conf2, "node:"):] + conf2[:strings.Index(conf2, "node:")], true, false},
		"another port":    {strings.Replace(conf2, "7777", "7778", 1), false, false},
		"another cluster": {strings.ReplaceAll(conf2, "web", "db"), false, true},
		"garbage":         {"\x00", false, true},
	} {
		files := onlineMachine()
		files["etc/ocfs2/cluster.conf"] = tt.file
		m, _ := manager(t, files, Options{})
		_, have, err := m.operations.Running()
		if err != nil {
			t.Fatal(err)
		}
		r := m.ownRecord(have)
		if r.Node != 0 || r.Timing.DeadThreshold != 31 || r.Layout.NodeCount != 2 {
			t.Fatalf("%s: %+v", name, r)
		}
		if runs, none := r.File == r.Layout.Digest(), r.File == (peers.Digest{}); runs != tt.runs || none != tt.none {
			t.Errorf("%s: the file is what runs: %v, none: %v", name, runs, none)
		}
	}
}
