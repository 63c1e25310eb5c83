// SPDX-License-Identifier: Apache-2.0

package service

import (
	"regexp"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// A fieldCase is what a script of the field does, and what has to come back.
type fieldCase struct {
	name   string
	script string
	want   string // a pattern for all that is printed
}

// fieldCases are for a node whose cluster is online; each leaves it so.
func fieldCases() []fieldCase {
	const (
		online  = "; o2cb cluster-status web"
		restart = script + " restart >/dev/null; echo $?" + online
		back    = "^0\nCluster 'web' is online\n$"
	)
	return []fieldCase{
		{"nothing in the way", restart, back},
		{"a volume for a single node", "mkfs.ocfs2 -q -x -F -b 4096 -C 4096 -N 1 -J size=4M -M local /dev/ubda && mount -t ocfs2 /dev/ubda " + mountPoint + " || exit; " + restart, back},
		{"it stays mounted when the cluster stops", script + " stop 2>&1 >/dev/null; echo $?; mountpoint -q " + mountPoint + " && umount " + mountPoint + "; echo $?; " +
			script + " start >/dev/null" + online, "the driver stays: .*\n0\n0\nCluster 'web' is online\n$"},
		{"a process in the folder of the lock domains", "(cd /dlm; exec sleep 1000) & " + restart + "; kill $!", back},
		{"a process in the folder of the clusters", "(cd /sys/kernel/config/cluster; exec sleep 1000) & " + restart + "; kill $!", back},
		{"a cluster that no boot starts", "sed -i 's/^O2CB_ENABLED=.*/O2CB_ENABLED=false/; s/^O2CB_BOOTCLUSTER=.*/O2CB_BOOTCLUSTER=ocfs2/' " + settingsPath + "; " +
			script + " force-reload >/dev/null; echo $?" + online, back},
		{"a node that was renamed", "cp " + rig.ConfigPath + " /saved; sed -i 's/name = node0/name = nodeX/' " + rig.ConfigPath + "; " +
			script + " restart 2>&1; echo $?" + online + "; mv /saved " + rig.ConfigPath, "cluster web stays online, because it could not be started again: .*host name.*\n6\nCluster 'web' is online\n$"},
		{"no semaphores left", `mkfs.ocfs2 -q -x -F -b 4096 -C 4096 -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=web /dev/ubda
			was=$(cat /proc/sys/kernel/sem); echo '250 32000 32 0' >/proc/sys/kernel/sem
			said=$(ocfs2_hb_ctl -S -d /dev/ubda o2cb 2>&1); echo "$? $said"
			eval "$(echo "$said" | grep -o 'sysctl -w kernel.sem="[^"]*"')" >/dev/null
			ocfs2_hb_ctl -S -d /dev/ubda o2cb; echo $?; ocfs2_hb_ctl -K -d /dev/ubda o2cb; echo $?
			echo "$was" >/proc/sys/kernel/sem`, "(?m)^1 .*semaphore.*sysctl -w kernel.sem.*\n0\n0\n$"},
		{"who is alive without a heartbeat", "o2cb_ctl status --details 2>&1 | grep -o 'liveness unknown: no heartbeat is running'", "liveness"},
	}
}

// TestField plays scripts of the field that once took a cluster down, or said nothing of use.
func TestField(t *testing.T) {
	n := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M")).Node(0)
	install(t, n)
	n.MustShell("mkdir -p /etc/ocfs2 " + mountPoint)
	n.WriteFile(settingsPath, []byte(settings), 0o644)
	n.WriteFile(rig.ConfigPath, []byte(configuration(n, false)), 0o644)
	n.MustRun(script, "start")
	for _, c := range fieldCases() {
		r := n.Shell(c.script)
		if printed := r.Stdout + r.Stderr; !regexp.MustCompile(c.want).MatchString(printed) {
			t.Errorf("%s: %s\nprints %q, want %q", c.name, c.script, printed, c.want)
		}
	}
}
