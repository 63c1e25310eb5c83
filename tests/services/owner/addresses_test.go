// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestAddressesStayInPlace: each address is on the node of its group and on no other, whatever happens to
// its neighbours, to the interface or to the table. The address of a node is never touched.
func TestAddressesStayInPlace(t *testing.T) {
	const (
		web, db, edited = "192.0.2.80", "192.0.2.81", "198.51.100.80"
		lines           = "web:a:run,:respawn:exec sleep 1000000\ndb:a:run,:respawn:exec sleep 1000001\n:::cluster:web,db\n"
		two             = lines + ":::address:web=" + web + "/24@LINK\n:::address:db=" + db + "/24@LINK\n"
	)
	c := lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	// The lab's interface cannot be brought up again, and Linux before 6.2 renames only one that is down.
	if r := c.Node(1).Run("ip", "link", "set", link(c.Node(1)), "name", "lan7"); r.Status != 0 {
		t.Logf("both interfaces have the same name: %s", r.Stderr)
	}
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	a, b := c.Node(0), c.Node(1)
	install(t, c, a, two)
	install(t, c, b, two)
	write := func(n *lab.Node, file, table string) {
		n.WriteFile(file, []byte(strings.ReplaceAll(table, "LINK", link(n))), 0o644)
	}

	b.MustRun("clinit", "--wait", "drain")
	a.MustShell("clinit --wait web run && clinit --wait db run && clinit undrain " + b.Name())
	// An older version has added the addresses, and left the kernel's default. The daemon would put a lost
	// address back, so the address gets a mark.
	a.MustShell("for f in /proc/sys/net/ipv4/conf/*/promote_secondaries; do echo 0 > $f; done")
	a.MustShell("ip address change " + db + "/24 dev " + link(a) + " metric 77")
	await(t, b, "clinit --wait move web "+b.Name())
	if r := a.Shell("ip -o address"); strings.Contains(r.Stdout, web) || !strings.Contains(r.Stdout, db+"/24 metric 77") {
		t.Fatalf("after the move of web:\n%s", r.Stdout)
	}

	a.MustRun("ip", "address", "del", db+"/24", "dev", link(a))
	a.MustRun("ip", "address", "add", web+"/32", "dev", link(a))
	began := time.Now()
	await(t, a, has(db)+" && ! "+has(web))
	t.Logf("a lost address is back, and a stray one is gone, after %v", time.Since(began))
	await(t, b, has(web)+" && ! "+has(db))

	for _, n := range c.Nodes() {
		write(n, "/etc/cltab", strings.Replace(two, web, edited, 1))
		n.MustRun("clinit")
	}
	await(t, b, has(edited)+" && ! "+has(web))
	b.MustRun("clinit", "--wait", "web", "stop")
	b.MustShell("! " + has(edited))

	own := ":::address:own=" + a.Addr() + "/24@LINK\n"
	for table, want := range map[string]string{
		strings.Replace(two, web, db, 1):          "which group web has in line 4",
		"own:a:run,:respawn:exec sleep 9\n" + own: "which cluster.conf gives to a node",
	} {
		write(a, "/tmp/cltab", table)
		if r := a.Run("clinit", "check", "/tmp/cltab"); r.Status != 1 || !strings.Contains(r.Stdout, want) {
			t.Errorf("check of\n%sstatus %d: %s", table, r.Status, r.Stdout)
		}
	}
	write(a, "/etc/cltab", strings.Replace(two, web, edited, 1)+"own:a:run,:respawn:exec sleep 1000002\n"+own)
	if r := a.Run("clinit", "--wait", "own", "run"); r.Status != 4 {
		t.Errorf("the start of a group with the node's address: status %d, %s", r.Status, r.Stderr)
	}
	a.MustRun("clinit", "--wait", "own", "stop")
	a.MustShell(has(a.Addr()))

	began = time.Now()
	testService(t, c, a, b)
	t.Logf("the cases of a service took %v", time.Since(began))
}

// has is a script that succeeds if the node has an address.
func has(address string) string { return "ip -o address show to " + address + " | grep -q ." }

// testService: a service waits for its volume, and each node finds the interface of its addresses. The nodes
// have different names for that interface.
func testService(t *testing.T, c *lab.Cluster, a, b *lab.Node) {
	const v4, v6 = "10.9.0.80", "2001:db8::80"
	const none = "! ip -o address | grep -e " + v4 + " -e " + v6
	both := func(n *lab.Node) string {
		return "ip -o address show dev " + link(n) + " | grep -c -e ' " + v4 + "/24 ' -e ' " + v6 + "/64 ' | grep -x 2"
	}
	for i, n := range c.Nodes() {
		n.MustShell(fmt.Sprintf("ip address add 2001:db8::%d/64 dev %s nodad && mkdir -p /srv/data && echo '%s /srv/data ocfs2 _netdev 0 0' >>/etc/fstab", i+1, link(n), c.Disk(0)))
		n.WriteFile("/etc/cltab", []byte(":::log:/var/log/lines.log\n:::service:site\nsite:a::respawn:touch /tmp/started; exec sleep 1000003\n:::address:site="+v4+"\n:::address:site="+v6+"\n"), 0o644)
		n.MustShell("clinit check | grep ': ok' && clinit")
	}

	t.Log("no node has the volume")
	for _, n := range c.Nodes() {
		await(t, n, "grep 'site leaves this node.*line volumes:fstab .*: /srv/data is not mounted' /tmp/clinit.log")
		n.MustShell("test ! -e /tmp/started && " + none)
	}
	b.MustRun("mount", "/srv/data")
	began := time.Now()
	await(t, b, "test -e /tmp/started && "+both(b))
	t.Logf("the service runs %v after the mount", time.Since(began))
	a.MustShell("test ! -e /tmp/started && mount /srv/data")

	if rig.Soaking() {
		t.Log("a lost address and a stray one")
		a.MustShell(none + " && ip address add " + v6 + "/128 dev lo") // not the lost one: the node would answer for it, and prevent the repair
		b.MustRun("ip", "address", "del", v4+"/24", "dev", link(b))
		await(t, b, both(b))
	}

	t.Log("a move")
	await(t, a, none+" && clstat") // the failure for lack of the volume is forgotten
	a.MustShell("clinit --wait move site " + a.Name() + " && " + both(a))
	b.MustShell(none)

	t.Log("a stop after the interface has lost its own address")
	a.MustShell("ip address del 2001:db8::1/64 dev " + link(a) + " && clinit --wait site stop && " + none)
	endsWith(t, a, "clinit check", 0, "an interface in the network of "+v6+" is missing")

	t.Log("the routes decide")
	b.MustShell("ip route add 10.9.0.128/25 via " + a.Addr() + " && ip route add 2001:db8:1::/48 via 2001:db8::1 && ip route add 203.0.113.0/26 dev " + link(b))
	for _, behind := range []string{"10.9.0.200", "2001:db8:1::9"} {
		endsWith(t, b, "o2cb_ctl announce --take "+behind, 1, "only through a gateway")
	}
	b.MustShell("o2cb_ctl announce --take 203.0.113.9 >/tmp/announce.log 2>&1 && ip -o address show dev " + link(b) + " | grep 203.0.113.9/26")
}
