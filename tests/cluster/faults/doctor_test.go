// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestDoctor breaks a cluster in the ways in which people do, and has doctor name each. What a
// monitoring system has to know, status --check says too.
func TestDoctor(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	rig.Configure(c)
	n, peer, tool := c.Node(0), c.Node(1), rig.Tool(t, "o2cb_ctl")
	says := func(status int, lines ...string) {
		t.Helper()
		r := n.Run(tool, "doctor")
		text := strings.Join(strings.Fields(r.Stdout), " ")
		for _, line := range lines {
			if !strings.Contains(text, line) {
				t.Errorf("doctor does not say %q:\n%s%s", line, r.Stdout, r.Stderr)
			}
		}
		if r.Status != status {
			t.Errorf("status %d, want %d:\n%s%s", r.Status, status, r.Stdout, r.Stderr)
		}
	}
	checks := func(status int, line string) {
		t.Helper()
		if r := n.Run(tool, "status", "--check"); r.Status != status || !strings.HasPrefix(r.Stdout, line) || strings.Count(r.Stdout, "\n") != 1 {
			t.Errorf("status --check: %d, %q, want %d, %q", r.Status, r.Stdout, status, line)
		}
	}

	checks(2, "CRITICAL: no cluster is online")
	says(0, "warning cluster no cluster is online fix: o2cb_ctl online", "ok network node1 is reachable, but no cluster is online on it")
	c.Cut(0, 1)
	says(1, "error network node1 does not answer on 10.9.0.2:7777: no answer in 2s fix: start it, or allow TCP port 7777")
	c.Heal()

	rig.Online(t, c)
	says(0, "ok network node1 answers on 10.9.0.2:7777")
	rig.Format(c)
	n.MustRun(tool, "heartbeat", "start", c.Disk(0))
	says(0, "warning network node1 has no heartbeat")
	checks(1, "WARNING: node1 has no heartbeat")
	peer.MustRun(tool, "heartbeat", "start", c.Disk(0))
	rig.Until(t, "the nodes are connected", func() bool {
		return strings.Contains(n.Run(tool, "doctor").Stdout, "connected to node1")
	})
	checks(0, "OK: cluster web is online\n")
	note := "do not detach or reuse " + c.Disk(0) + ", whose heartbeat keeps running without a mount; see HEARTBEAT in o2cb(7)"
	if text := n.MustRun(tool, "status").Stdout; !strings.HasPrefix(text, "healthy\n  note: "+note+"\n\nNODE ") {
		t.Errorf("status does not begin with healthy and the note:\n%s", text)
	}
	says(0, "do not detach or reuse "+c.Disk(0))
	peer.MustShell("echo 1500 > /sys/kernel/config/cluster/web/reconnect_delay_ms && " + tool + " status")
	says(0, "warning nodes node1 runs a different configuration: reconnect_delay_ms is 1500 there and")
	n.MustShell("echo /sbin/nothing > /proc/sys/fs/ocfs2/nm/hb_ctl_path")
	says(1, "error kernel the kernel runs /sbin/nothing to stop a heartbeat after the last umount, and there is no such file")
}

// TestDoctorDataRisks mounts a volume with unsafe options, uses it in unsafe ways, and follows the fixes.
func TestDoctorDataRisks(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"))
	rig.Configure(c)
	rig.Online(t, c)
	rig.Format(c)
	n, doctor := c.Node(0), rig.Tool(t, "o2cb_ctl")+" doctor --no-peers"
	const options = "localflocks,data=writeback,coherency=buffered,errors=continue"
	n.MustShell("modprobe ocfs2 && mkdir -p /mnt/data && mount -t ocfs2 -o barrier=1," + options + " " + c.Disk(0) + " /mnt/data")
	// dd creates its file, and waits for input until the report is complete. Without true, the shell would close the pipe early.
	report := n.MustShell("{ until [ -e /mnt/data/log ]; do sleep 0.1; done; " + doctor + " >/tmp/report; true; } | " +
		"dd of=/mnt/data/log oflag=direct 3<" + c.Disk(0) + "; cat /tmp/report").Stdout
	for _, want := range append(strings.Split(options, ","), `O_DIRECT: "/mnt/data/log"`, `splice: "`+c.Disk(0)) {
		if !strings.Contains(report, want) {
			t.Errorf("doctor does not say %q:\n%s", want, report)
		}
	}
	n.MustShell("umount /mnt/data && tunefs.ocfs2 --fs-features=noindexed-dirs " + c.Disk(0) + " && mount -t ocfs2 -o barrier=1 " + c.Disk(0) + " /mnt/data")
	if report := n.MustShell(doctor + " | grep '^[a-z]* *volumes'").Stdout; strings.Contains(report, "warning") {
		t.Errorf("doctor warns after the fixes:\n%s", report)
	}
}

// TestSilentNetwork cuts the network. The kernel calls the nodes connected until one
// of them is dead, which takes a minute.
func TestSilentNetwork(t *testing.T) {
	t.Parallel()
	rig.Soak(t) // CI runs monitor.TestStatusAnswers
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	rig.Configure(c)
	tool := rig.Tool(t, "o2cb_ctl")
	for _, n := range c.Nodes() {
		n.MustRun(tool, "online", rig.Name)
	}
	rig.Format(c)
	for _, n := range c.Nodes() {
		n.MustRun(tool, "heartbeat", "start", c.Disk(0))
	}
	until := func(status int, line string) {
		t.Helper()
		rig.Until(t, line, func() bool {
			r := c.Node(0).Run(tool, "status", "--check")
			return r.Status == status && strings.HasPrefix(r.Stdout, line)
		})
	}
	until(0, "OK: cluster web is online")
	c.Cut(0, 1)
	until(2, "CRITICAL: node1 has a heartbeat, but does not answer")
}
