// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// second is the other address of a package that has two.
const second = "10.9.0.101"

// settingsV3 are the settings for NFSv3 clients. On a busy machine a guest can need more than ten seconds to claim its lock.
const settingsV3 = "GRACE=30\nNFSV3=yes"

// mountV3 mounts the package on a client by the older protocol.
func mountV3(n *lab.Node, from string) {
	portmapper(n)
	n.MustShell("mkdir -p /mnt && mount -t nfs -o vers=3,hard " + from + ":/srv/data/home /mnt")
}

// TestV3: NFSv3 clients of both addresses keep their locks when the server moves, and when its node loses its power.
// Where an address has no name they would lose them without a word: check refuses that.
func TestV3(t *testing.T) {
	c := start(t, 4, "ADDRESS="+second+"\n"+strings.Replace(settings, "GRACE=15", settingsV3, 1))
	here, there, client, other := c.Node(0), c.Node(1), c.Node(2), c.Node(3)
	for _, n := range []*lab.Node{here, there} {
		portmapper(n)
	}
	refused(t, here, "hanfs check nfs", address+" has no host name")
	for _, n := range c.Nodes() {
		n.MustShell("echo " + address + " nfs >> /etc/hosts; echo " + second + " nfs-too >> /etc/hosts")
	}
	if r := here.MustRun("hanfs", "check", "nfs"); !strings.Contains(r.Stdout, "no client gets a new lock for 30 s") {
		t.Errorf("hanfs check says %s", r.Stdout)
	}
	here.MustRun("hanfs", "start", "nfs")
	mountV3(client, address)
	mountV3(other, second)
	holders := map[*lab.Node]*lab.Process{client: client.StartSelf("hold", "/mnt/first"), other: other.StartSelf("hold", "/mnt/second")}
	for _, h := range holders {
		h.WaitLine("held")
	}
	if r := here.MustRun("hanfs", "clients", "nfs"); strings.Count(r.Stdout, " NFSv3, with locks") != 2 {
		t.Errorf("hanfs clients says %s", r.Stdout)
	}
	// kept sees to it that each client has its lock. A client that asks in the time for claiming locks waits until it is over.
	kept := func(what string) {
		t.Helper()
		t.Logf("%s stalls the NFSv3 clients for %v and %v", what, stall(t, holders[client]), stall(t, holders[other]))
		if r := other.RunSelf("try", "/mnt/first"); r.Status == 0 {
			t.Errorf("after %s another client gets the lock of the first address's client", what)
		}
		if r := client.RunSelf("try", "/mnt/second"); r.Status == 0 {
			t.Errorf("after %s another client gets the lock of the second address's client", what)
		}
	}
	for range rig.Rounds(1) {
		here.MustRun("hanfs", "stop", "nfs")
		there.MustRun("hanfs", "start", "nfs")
		kept("a planned move")
		there.MustRun("hanfs", "notify", "nfs")
		here, there = there, here
	}
	here.PowerOff()
	there.MustRun("hanfs", "start", "nfs")
	kept("a power cut")

	// The same without a name.
	there.MustRun("hanfs", "stop", "nfs")
	there.MustShell("sed -i /" + address + "/d /etc/hosts")
	refused(t, there, "hanfs start nfs", address+" has no host name")
	there.MustRun("hanfs", "start", "--force", "nfs")
	stall(t, holders[client])
	if r := other.RunSelf("try", "/mnt/first"); r.Status != 0 {
		t.Errorf("without a name the client has its lock: the check is needless: %s", r.Stderr)
	}
	for n, h := range holders {
		h.Kill(syscall.SIGTERM)
		if r := h.Wait(); r.Status != 0 {
			t.Errorf("the client %s: %s%s", n.Name(), r.Stdout, r.Stderr)
		}
	}
}
