// SPDX-License-Identifier: Apache-2.0

package rack

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestBootTogether: nodes that start their heartbeats as they come would abort each other.
func TestBootTogether(t *testing.T) {
	r := (&rack{size: 8, interval: usualInterval / 2}).boot(t)
	r.mount("first boot", r.nodes)
	if aborts := r.aborts(); aborts > 0 {
		t.Errorf("the kernels have aborted %d starts", aborts)
	}
	count(t, r.nodes, "/srv/count")
}

// TestSizes has subtests such as 16-2.5s: the number of nodes, and the time between two of them.
func TestSizes(t *testing.T) {
	rig.Soak(t)
	for _, size := range []int{8, 16, 32} {
		for _, interval := range []time.Duration{0, usualInterval / 2, usualInterval, 2 * usualInterval} {
			t.Run(fmt.Sprintf("%d-%v", size, interval), func(t *testing.T) {
				aimAtFirstBoot, aim := 30*time.Second, time.Minute
				if time.Duration(size/2)*interval > aim { // most nodes must wait the whole dead time for the last one
					aim += aimAtFirstBoot
				}
				if size == 32 && interval == 0 { // the kernel mounts on one node at a time, and the guests share two processors
					aimAtFirstBoot += 10 * time.Second
				}
				first, afterCut := (&rack{size: size, interval: interval}).boot(t).play()
				if first > aimAtFirstBoot || afterCut > aim {
					t.Errorf("the medians are %v and %v, want at most %v and %v", first, afterCut, aimAtFirstBoot, aim)
				}
			})
		}
	}
}

func TestPowerCut(t *testing.T) {
	rig.Soak(t)
	for name, r := range map[string]*rack{
		"global":  {global: true},
		"fencing": {reserved: true},
		"release": {lastRelease: func(node int) bool { return node%2 == 1 }},
		"clocks":  {wrongClocks: true},
	} {
		t.Run(name, func(t *testing.T) {
			r.size, r.interval = 8, usualInterval
			r.boot(t).play()
		})
	}
}

// TestCTools shows that the kernel has the fault, and that the other cases can meet it.
func TestCTools(t *testing.T) {
	rig.Soak(t)
	r := (&rack{size: 16, interval: usualInterval, cTools: true}).boot(t)
	if _, failures := r.tryMounts("ocfs2-tools", r.nodes); len(failures) == 0 || r.aborts() == 0 {
		t.Error("the kernel aborts no mount of ocfs2-tools")
	}
}

// TestOrdinaryDay compares the mount of one node with the last release: beside one other node, and after a reboot beside seven.
func TestOrdinaryDay(t *testing.T) {
	rig.Soak(t)
	for _, size := range []int{2, 8} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			old := false
			r := (&rack{size: size, lastRelease: func(node int) bool { return old && node == 0 }}).boot(t)
			r.mount("first boot", r.nodes)
			n, times := r.nodes[0], map[bool][]time.Duration{}
			for range 3 {
				for _, old = range []bool{true, false} {
					n.MustShell("umount /srv && o2cb_ctl offline")
					n.PowerOff()
					n.Boot()
					r.equip(0, n)
					times[old] = append(times[old], r.mount(fmt.Sprint("last release: ", old), r.nodes[:1]))
				}
			}
			const phase = 2 * time.Second // a start waits for the next heartbeat of each other node
			if slices.Min(times[false]) > slices.Min(times[true])+phase {
				t.Errorf("the mounts take %v, and %v with the last release", times[false], times[true])
			}
		})
	}
}

// TestSystemd: after a power cut, the boot alone mounts the three volumes of fstab.
func TestSystemd(t *testing.T) {
	rig.Soak(t)
	c := booted.Machines(t, "bookworm-systemd-installed", 8, rig.FewGenerators,
		lab.Disk("data", "1G"), lab.Disk("second", "256M"), lab.Disk("third", "256M"))
	nodes, folders := c.Nodes(), []string{"/srv/data", "/srv/second", "/srv/third"}
	booted.Install(t, nodes)
	booted.Init(t, nodes, c.Disk(0))
	for disk := 1; disk < len(folders); disk++ {
		nodes[0].MustShell(mkfs + " -N 8 -b 4096 -J size=4M " + c.Disk(disk) + " </dev/null")
		booted.Together(t, nodes, fmt.Sprintf("mkdir %s && echo '%s %[1]s ocfs2 _netdev 0 0' >>/etc/fstab && systemctl daemon-reload && mount %[1]s && sync",
			folders[disk], c.Disk(disk)))
	}
	each(t, nodes, func(_ int, n *lab.Node) { n.PowerOff() })
	each(t, nodes, func(i int, n *lab.Node) {
		time.Sleep(time.Duration(i) * usualInterval)
		began := time.Now()
		booted.PowerOn(t, n, "systemd")
		booted.Together(t, nodes[i:i+1], `until [ "$(grep -c ' /srv/[a-z]* ocfs2 ' /proc/mounts)" = 3 ]; do sleep 1; done`)
		t.Logf("%s has its volumes %v after its power", n.Name(), time.Since(began).Round(time.Second))
	})
	for _, folder := range folders {
		count(t, nodes, folder+"/count")
	}
}
