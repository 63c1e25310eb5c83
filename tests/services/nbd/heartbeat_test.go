// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// clusterConf has the two clients, not the server.
func clusterConf(nodes []*machine) string {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster:\n\tname = %s\n\tnode_count = %d\n", rig.Name, len(nodes))
	for i, n := range nodes {
		fmt.Fprintf(&b, "\nnode:\n\tcluster = %s\n\tnumber = %d\n\tname = %s\n\tip_address = %s\n\tip_port = 7777\n", rig.Name, i+1, n.Name(), n.Addr())
	}
	return b.String()
}

// mount brings the cluster online on the nodes and mounts a new volume on the disk there.
func mount(nodes []*machine) {
	for _, n := range nodes {
		n.WriteFile(rig.ConfigPath, []byte(clusterConf(nodes)), 0o644)
		n.MustRun(rig.Tool(n.t, "o2cb_ctl"), "online", rig.Name)
		rig.Hasten(n.Node)
	}
	nodes[0].MustRun("mkfs.ocfs2", "-q", "-x", "-N", "4", "--cluster-stack=o2cb", "--cluster-name="+rig.Name, device)
	mounts := make([]*lab.Process, len(nodes))
	for i, n := range nodes {
		mounts[i] = n.Start(lab.Command{Args: []string{"sh", "-c", "mkdir -p /mnt/data && exec mount -t ocfs2 " + device + " /mnt/data"}})
	}
	for i, p := range mounts {
		if r := p.Wait(); r.Status != 0 {
			nodes[i].t.Fatalf("mount on %s: %s%s", nodes[i].Name(), r.Stderr, nodes[i].explain())
		}
	}
}

// scribble writes files on the volume until /tmp/stop is there, and ends with 1 at the first
// error. /tmp/written has the number of the last.
const scribble = `i=0
while [ ! -e /tmp/stop ]; do
	i=$((i + 1))
	echo $i > /mnt/data/$(hostname) && sync /mnt/data/$(hostname) || exit 1
	echo $i > /tmp/written.new && mv /tmp/written.new /tmp/written
done
`

// progress waits until a node has written more.
func (m *machine) progress(when string) {
	m.t.Helper()
	m.await("it writes on "+when, "a=$(cat /tmp/written) && sleep 1 && test $(cat /tmp/written) -gt $a")
}

// on reports whether a node has not reset itself.
func (m *machine) on() bool {
	select {
	case <-m.Off():
		return false
	default:
		return true
	}
}

// TestHeartbeat: two nodes of a cluster beat on a disk whose server restarts. They wait, and
// none resets itself. A node that alone loses the disk does, and the other goes on.
func TestHeartbeat(t *testing.T) {
	c, machines := start(t, 3, lab.Disk("data", "128M"))
	nodes, server := machines[:2], machines[2]
	serve := func() {
		server.configure(fmt.Sprintf("server data 10809 %s --allow %s,%s", c.Disk(0), nodes[0].Addr(), nodes[1].Addr()))
		server.supervise()
		server.await("the server runs", "clnbd status")
	}
	serve()
	for _, n := range nodes {
		n.attach(server, "-t 5") // for a deadline of 8 s
	}
	mount(nodes)
	writers := make([]*lab.Process, len(nodes))
	for i, n := range nodes {
		writers[i] = n.Start(lab.Command{Args: []string{"sh", "-c", scribble}})
		n.progress("the volume")
	}
	both := func(when string) {
		t.Helper()
		for _, n := range nodes {
			if !n.on() {
				t.Fatalf("%s %s has reset itself", when, n.Name())
			}
			n.progress(when)
		}
	}

	server.clnbd(0, "stop", "server")
	time.Sleep(3 * time.Second)
	server.clnbd(0, "start", "server")
	both("after a restart of 3 s")

	server.MustRun("pkill", "-KILL", "-x", "clnbd-server")
	both("after the server was killed")

	server.PowerOff()
	time.Sleep(20 * time.Second)
	if said := nodes[0].clnbd(4, "status"); !strings.Contains(said, "stalled") || !strings.Contains(said, "unless all nodes wait") {
		t.Errorf("in the outage status says %s", said)
	}
	if said := nodes[0].Run(rig.Tool(t, "o2cb_ctl"), "status").Stdout; !strings.HasPrefix(said, "in danger\n") || !strings.Contains(said, "disk data ("+device+") is stalled") {
		t.Errorf("in the outage o2cb_ctl status says %s", said)
	}
	server.Boot()
	server.install()
	serve()
	both("after a power cut of 20 s")

	nodes[0].ExpectOff()
	c.Cut(0, 2)
	<-nodes[0].Off()
	nodes[1].progress("after the other node has reset itself")
	nodes[1].MustRun("touch", "/tmp/stop")
	if r := writers[1].Wait(); r.Status != 0 {
		t.Errorf("an I/O error on %s: %s%s", nodes[1].Name(), r.Stderr, nodes[1].explain())
	}
}
