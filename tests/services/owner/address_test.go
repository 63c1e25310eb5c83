// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"
)

// TestAddress: the address of a group moves with it, its neighbours know at once where it is, and a
// group whose address another machine has does not start.
func TestAddress(t *testing.T) {
	const address = "192.0.2.9"
	c := start(t, 3, "web:a:run,:respawn:exec sleep 1000000\n:::cluster:web\n:::boot:web=run\n:::address:web="+address+"/24@LINK\n:::address:web=2001:db8::9/64@LINK\n")
	client := c.Node(2)
	client.MustRun("clinit", "drain")
	await(t, client, `clstat web | grep -q "running on node[01]"`)
	client.MustShell("ip address add 192.0.2.1/24 dev " + link(client))
	// Nobody listens on the port: a refusal is an answer.
	await(t, client, "timeout 5 bash -c ': < /dev/tcp/"+address+"/9' 2>&1 | grep -q refused")
	here, there := c.Node(0), c.Node(1)
	if here.Shell("ip address | grep -q '"+address+"/'").Status != 0 {
		here, there = there, here
	}

	there.MustShell("ip address add 2001:db8::8/64 dev " + link(there) + " nodad")
	there.MustRun("clinit", "--wait", "move", "web", there.Name())
	if r := there.MustRun("ip", "-6", "route", "get", "2001:db8::55"); !strings.Contains(r.Stdout, "src 2001:db8::8 ") {
		t.Errorf("connections of the node itself come from the group's address: %s", r.Stdout)
	}
	hardware := strings.TrimSpace(there.MustRun("cat", "/sys/class/net/"+link(there)+"/address").Stdout)
	await(t, client, "ip neighbour show "+address+" | grep -q "+hardware)
	for _, a := range []string{address + "/24", "2001:db8::9/64"} {
		if r := here.Shell("ip address"); strings.Contains(r.Stdout, a) {
			t.Errorf("%s has %s still", here.Name(), a)
		}
		if r := there.Shell("ip address"); !strings.Contains(r.Stdout, a) {
			t.Errorf("%s does not have %s", there.Name(), a)
		}
	}

	there.MustRun("clinit", "--wait", "web", "stop")
	if r := there.Shell("ip address"); strings.Contains(r.Stdout, address) {
		t.Error("after the stop the address is there")
	}
	client.MustRun("clinit", "-k", "--wait") // it would remove the address
	client.MustShell("ip address add " + address + "/24 dev " + link(client))
	there.MustRun("clinit", "web", "run")
	await(t, there, `clstat --why web | grep -q "line address:`+address+` ended with status 1"`)
}
