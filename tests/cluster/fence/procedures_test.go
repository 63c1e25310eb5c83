// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestPlannedChanges types three sections of docs/operate.md. The guests have no init system, so the test stops and starts
// the services itself.
func TestPlannedChanges(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newTwoVolumeSite(t, 0)
	data, archive := s.lab.Disk(0), s.lab.Disk(1)
	section := func(heading string, count int) []string {
		lines, err := guide.Section("docs/operate.md", heading)
		if err != nil || len(lines) != count {
			t.Fatalf("%s: got %q and %v, want %d commands", heading, lines, err, count)
		}
		return strings.Split(strings.ReplaceAll(strings.Join(lines, "\n"), "/dev/sdb1", data), "\n")
	}
	volumes := "sh " + repo.Path("init/sysv/ocfs2")
	s.each(s.both, `o2cb_ctl configure --no-start --enabled --cluster web; mkdir -p /srv/data /srv/archive
		printf '%s /srv/%s ocfs2 _netdev 0 0\n' `+data+` data `+archive+` archive >/etc/fstab; `+volumes+` start`)

	s.step("remove a volume")
	remove := section("Remove a volume", 6)
	for _, n := range s.both {
		s.run(n, strings.Join(remove[1:5], "\n")) // TestClinitReleasesHeartbeats has the stop of clinit
		s.expectRunning(n, data)
	}

	change := func(lines []string, name string) {
		s.step(lines[0])
		s.each(s.both, volumes+" stop; o2cb_ctl service stop")
		s.run(s.a, "yes | "+lines[0])
		s.each(s.both, strings.Join(lines[1:], "\n"))
		s.each(s.both, "o2cb_ctl service start; "+volumes+" start; touch /srv/data/"+name+"-$(hostname)")
		for _, n := range s.both {
			s.run(n, "grep -x global /sys/kernel/config/cluster/"+name+"/heartbeat/mode; ls /srv/data/"+name+"-node0 /srv/data/"+name+"-node1")
			s.expect(n, 1, "grep archive /proc/mounts")
		}
	}
	change(section("Change to a global heartbeat", 3), "web")
	rename := section("Rename the cluster", 3)
	rename[0] = strings.Replace(rename[0], "local", "global", 1) // as its step says
	change(rename, "shop")
}

// TestNewNameAndNumber types that section of docs/operate.md while the other node keeps its reserved volume mounted.
func TestNewNameAndNumber(t *testing.T) {
	rig.Soak(t) // in CI, TestRandomLife in libo2cb/fence gives nodes new numbers
	t.Parallel()
	lines, err := guide.Section("docs/operate.md", "Change the name or number of a node")
	if err != nil || len(lines) != 4 {
		t.Fatalf("got %q and %v, want 4 commands", lines, err)
	}
	edit := strings.ReplaceAll(strings.Join(lines[:2], "\n"), "gamma", "node1")
	apply, check := lines[2], lines[3]

	s := newSite(t, lab.Disk("data", "64M"))
	s.usualTimeouts = true
	s.serveISCSI(1)
	s.protectISCSI()

	s.step("the change")
	s.run(s.b, "echo before >/srv/book; "+stopNode)
	s.each(s.both, edit)
	s.run(s.a, apply)
	s.run(s.b, "echo delta >/proc/sys/kernel/hostname; o2cb_ctl online "+rig.Name+"; "+mountPlain+"; echo after >>/srv/book")

	s.step("the result")
	s.expect(s.a, 0, "cat /srv/book", "before\nafter\n")
	s.awaitKeys(s.a, plainDisk, "reserved [0 5]")
	for _, n := range s.both {
		s.run(n, "grep -x 5 /sys/kernel/config/cluster/"+rig.Name+"/node/delta/num")
		s.awaitReport(n, plainDisk, "protected keys=node0,delta missing= losses=0 problem=.")
		s.expect(n, 0, check, "protected", "delta")
	}
}
