// SPDX-License-Identifier: Apache-2.0

package rack

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// rack is a cluster with the default timeouts, and a volume for /srv.
type rack struct {
	size     int
	interval time.Duration // between the starts of two nodes

	cTools      bool                // the nodes mount with ocfs2-tools alone
	lastRelease func(node int) bool // nil if no node has it
	global      bool
	reserved    bool // storage fencing, on a disk that one more machine serves
	wrongClocks bool

	t       *testing.T
	lab     *lab.Cluster
	nodes   []*lab.Node
	device  string
	release string   // the program of the last release
	regions []string // of the global heartbeat
}

const (
	usualInterval = 2500 * time.Millisecond
	mkfs          = "mkfs.ocfs2 -F -q -x --cluster-stack=o2cb --cluster-name=" + rig.Name
)

// boot starts the machines, and formats the volume.
func (r *rack) boot(t *testing.T) *rack {
	machines := r.size
	if r.reserved {
		machines++
	}
	if r.lastRelease != nil {
		r.release = rig.BuildRelease(t, rig.LastRelease(t)).Program
	}
	r.t, r.lab = t, lab.Start(t, lab.Nodes(machines), lab.Disk("data", "768M"), lab.Disk("heartbeat", "16M"), lab.BootLimit(5*time.Minute))
	r.nodes, r.device = r.lab.Nodes()[:r.size], r.lab.Disk(0)
	format := fmt.Sprintf("%s -N %d -b 4096 -J size=4M ", mkfs, r.size)
	if r.reserved {
		r.serveDisk()
	}
	if r.global {
		r.nodes[0].MustShell(format + "--global-heartbeat " + r.device + " </dev/null && " + mkfs + " --global-heartbeat -H " + r.lab.Disk(1) + " </dev/null")
		for disk := range 2 {
			v, err := volume.Open(r.lab.DiskFile(disk))
			if err != nil {
				t.Fatal(err)
			}
			r.regions = append(r.regions, v.UUID)
		}
	}
	each(t, r.nodes, r.equip)
	if !r.global {
		r.nodes[0].MustShell(format + r.device + " </dev/null")
	}
	return r
}

// serveDisk puts the volume on a disk of clnbd, which has reservations. Its server keeps its power.
func (r *rack) serveDisk() {
	var clients []string
	for _, n := range r.nodes {
		clients = append(clients, fmt.Sprint(n.Addr()))
	}
	r.startClnbd(r.lab.Node(r.size), fmt.Sprintf("server data 10809 %s --allow %s", r.device, strings.Join(clients, ",")))
	r.device = "/dev/nbd0"
}

func (r *rack) startClnbd(n *lab.Node, line string) {
	n.MustShell("ln -sf " + rig.Tool(r.t, "o2cb_ctl") + " /usr/sbin/clnbd; echo '" + line + `' >/etc/clnbd.conf
		setsid clnbd -d >/tmp/clnbd.log 2>&1 </dev/null &`)
	rig.Await(r.t, n, "clnbd works", "clnbd status", "cat /tmp/clnbd.log")
}

// equip prepares a node that has just booted, up to the start of its heartbeat.
func (r *rack) equip(i int, n *lab.Node) {
	program := rig.Tool(r.t, "o2cb_ctl")
	if r.lastRelease != nil && r.lastRelease(i) {
		program = r.release
	}
	if r.wrongClocks {
		wrong := time.Duration(i*5%r.size-r.size/2)*time.Hour + time.Duration(i)*1300*time.Millisecond
		n.MustRun("date", "-s", fmt.Sprintf("@%.3f", float64(time.Now().Add(wrong).UnixMilli())/1000))
	}
	n.WriteFile(rig.ConfigPath, []byte(rig.ConfigOf(r.nodes, 1)), 0o644)
	if r.cTools {
		n.MustRun(program, "online", rig.Name)
		return
	}
	n.MustShell(`set -e
		for name in o2cb_ctl o2cb ocfs2_hb_ctl clinit; do ln -sf ` + program + ` /usr/sbin/$name; done
		mv /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools; ln -s o2cb_ctl /sbin/mount.ocfs2`)
	if r.reserved {
		r.startClnbd(n, fmt.Sprintf("client data %s %s 10809", r.device, r.lab.Node(r.size).Addr()))
		n.MustShell("o2cb_ctl configure --no-start --storage-fencing=true")
	}
	if r.global {
		n.MustShell(fmt.Sprintf("set -e; o2cb heartbeat-mode %s global; for region in %s; do o2cb add-heartbeat %[1]s $region; done",
			rig.Name, strings.Join(r.regions, " ")))
		return
	}
	n.MustRun("o2cb_ctl", "online", rig.Name)
}

// each calls a function for all nodes side by side.
func each(t *testing.T, nodes []*lab.Node, do func(i int, n *lab.Node)) {
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { do(i, n) })
	}
	if all.Wait(); t.Failed() {
		t.FailNow()
	}
}

// tryMounts lets one node after the other begin its mount. It returns the median of their times, and the failures.
func (r *rack) tryMounts(title string, nodes []*lab.Node) (median time.Duration, failures []string) {
	script := "mount -t ocfs2 " + r.device + " /srv"
	if r.global {
		script = "o2cb_ctl online " + rig.Name + " && " + script
	}
	times, failures := make([]time.Duration, len(nodes)), make([]string, len(nodes))
	each(r.t, nodes, func(i int, n *lab.Node) {
		time.Sleep(time.Duration(i) * r.interval)
		began := time.Now()
		result := n.Run("sh", "-c", "exec 2>&1; "+script)
		if times[i] = time.Since(began).Round(100 * time.Millisecond); result.Status != 0 {
			failures[i] = fmt.Sprintf("%s: status %d after %v: %s", n.Name(), result.Status, times[i], result.Stdout)
		} else if i == 0 && result.Stdout != "" {
			r.t.Logf("%s: %s", n.Name(), result.Stdout)
		}
	})
	failures = slices.DeleteFunc(failures, func(failure string) bool { return failure == "" })
	median = slices.Sorted(slices.Values(times))[len(times)/2]
	r.t.Logf("%s: %d of %d have mounted; median %v, slowest %v, %d aborted starts so far: %v",
		title, len(nodes)-len(failures), len(nodes), median, slices.Max(times), r.aborts(), times)
	return median, failures
}

// mount is tryMounts for mounts that must succeed.
func (r *rack) mount(title string, nodes []*lab.Node) time.Duration {
	median, failures := r.tryMounts(title, nodes)
	if len(failures) > 0 {
		r.t.Fatalf("%s:\n%s", title, strings.Join(failures, "\n"))
	}
	return median
}

// aborts returns how many starts the kernels have given up.
func (r *rack) aborts() (count int) {
	for _, n := range r.nodes {
		count += strings.Count(rig.Console(r.t, n), "Unable to stabilize")
	}
	return count
}

// count lets all nodes increment a file under one lock. A split lock domain would lose increments.
func count(t *testing.T, nodes []*lab.Node, file string) {
	t.Helper()
	nodes[0].MustShell("echo 0 >" + file)
	rig.Together(t, nodes, fmt.Sprintf(`for i in 1 2 3; do o2cb_ctl lock shop count -- sh -c 'echo $(($(cat %s) + 1)) >%[1]s' || exit; done`, file))
	if got, want := nodes[0].MustRun("cat", file).Stdout, fmt.Sprintln(3*len(nodes)); got != want {
		t.Fatalf("the count in %s is %q, want %q", file, got, want)
	}
}

// cutPower switches all nodes off, and on again.
func (r *rack) cutPower() {
	each(r.t, r.nodes, func(_ int, n *lab.Node) { n.PowerOff() })
	each(r.t, r.nodes, func(i int, n *lab.Node) { n.Boot(); r.equip(i, n) })
}

// play mounts at the first boot and after a power cut, and returns the two medians.
func (r *rack) play() (first, afterCut time.Duration) {
	first = r.mount("first boot", r.nodes)
	count(r.t, r.nodes, "/srv/count")
	r.awaitReservation()
	r.cutPower()
	afterCut = r.mount("after a power cut", r.nodes)
	count(r.t, r.nodes, "/srv/count")
	r.awaitReservation()
	return first, afterCut
}

func (r *rack) awaitReservation() {
	if r.reserved {
		for _, n := range r.nodes {
			rig.Await(r.t, n, "the disk is protected", `o2cb_ctl fence --json | grep '"protected"'`, "o2cb_ctl fence")
		}
	}
}
