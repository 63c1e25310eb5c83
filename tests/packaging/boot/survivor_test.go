// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// This file tests fault 21 in docs/kernel-faults.md: requests to a dead node fill the send buffer.

// cutUnderLoad cuts the neighbour's power, and then has n ask for new locks. It returns when that many bytes are queued.
// On a very slow host, the kernel may close the connection first.
func cutUnderLoad(t *testing.T, n, neighbour *lab.Node, requests, queued int) *lab.Process {
	neighbour.StartSelf("load").WaitLine("joined")
	load := n.StartSelf("load", "-rate", "500", "-count", fmt.Sprint(requests), "-after", "/run/cut")
	load.WaitLine("joined")
	neighbour.PowerOff()
	n.MustRun("touch", "/run/cut")
	const connection = "ss -Htn state established dst "
	rig.Await(t, n, "the requests are queued",
		fmt.Sprintf("set -- $(%s%s); test $# = 0 || test $2 -ge %d", connection, neighbour.Addr(), queued), "ss -tmn; dmesg | tail")
	t.Log(n.MustShell("ss -tmn").Stdout)
	return load
}

func wantServed(t *testing.T, n *lab.Node) {
	t.Helper()
	n.MustShell("until dmesg | grep -q 'End replay journal'; do sleep 2; done; o2cb_ctl lock load fresh -- touch " + mountAt + "/fresh")
	if r := n.Shell("dmesg | grep -E 'BUG|hb write hung'"); r.Stdout != "" {
		t.Errorf("the survivor has logged:\n%s", r.Stdout)
	}
}

// TestSendBuffer: a node that has only booted survives a program that is killed with more requests than the default
// buffer holds. A smaller buffer of the administrator stays, and doctor reports it.
func TestSendBuffer(t *testing.T) {
	t.Parallel()
	_, n, neighbour := installedIn(t, systemd, lab.Memory("1G"))
	bootUp(t, systemd, n)
	serves(t, systemd, n, neighbour)
	doctor := rig.Doctor{TB: t, Node: n}
	doctor.Gone("send buffer")
	doctor.Gone("after a kernel oops")
	cutUnderLoad(t, n, neighbour, 1200, 96<<10).Kill(syscall.SIGKILL)
	wantServed(t, n)

	const site = "/etc/sysctl.d/90-site.conf"
	n.MustShell("echo 'net.ipv4.tcp_wmem = 8192 32768 8388608' >" + site + "; sysctl -p " + site + "; o2cb_ctl load")
	doctor.Follow("tcp_wmem is too low", "(.+)")
	n.MustShell("/lib/systemd/systemd-sysctl --prefix /net/ipv4/tcp_wmem") // as a boot does
	n.MustShell("xargs </proc/sys/net/ipv4/tcp_wmem | grep -x '8192 2097152 8388608'")
}

// TestFullSendBuffer keeps a small buffer, so o2cb-fence must close the connection. User Mode Linux cannot do that.
func TestFullSendBuffer(t *testing.T) {
	t.Parallel()
	survivesFullBuffer(t, func() *lab.Cluster {
		c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"), lab.QEMU(), lab.BootLimit(patience), lab.RunLimit(patience))
		rig.Install(t, c.Node(0))
		rig.OnlineWithDefaults(t, c)
		rig.Format(c)
		rig.Together(t, c.Nodes(), "mount -t ocfs2 "+c.Disk(0)+" "+mountAt)
		return c
	})
}

// TestFullSendBufferUnderUnit: the service has the rights for that under systemd too.
func TestFullSendBufferUnderUnit(t *testing.T) {
	rig.Soak(t)
	c := survivesFullBuffer(t, func() *lab.Cluster {
		c, n, neighbour := installedIn(t, systemd, lab.QEMU())
		bootUp(t, systemd, n)
		serves(t, systemd, n, neighbour)
		return c
	})
	n, neighbour := c.Node(0), c.Node(1)
	const journal = "journalctl -b --no-pager -u " + fenceUnit
	rig.Await(t, n, "the service logs it", journal+" | grep 'closed the connection to the dead node "+neighbour.Name()+"'", journal)
}

// survivesFullBuffer returns the cluster whose first node has survived with a full buffer.
func survivesFullBuffer(t *testing.T, start func() *lab.Cluster) *lab.Cluster {
	for attempt := 1; ; attempt++ {
		c := start()
		n := c.Node(0)
		// An emulated machine is slow, so let about twenty requests fill the socket. TCP checks the limit only for a new segment.
		n.MustShell("sysctl net.ipv4.tcp_notsent_lowat=512 && ip link set " + c.Interface() + " gso_max_size 2048 && ip route flush cache")
		cutUnderLoad(t, n, c.Node(1), 100, 1024)
		wantServed(t, n)
		// If the limit falls within a keepalive message, the kernel closes the connection itself. No send blocks then.
		if attempt < 3 && n.Shell("dmesg | grep 'sendpage of size .* failed'").Status == 0 {
			t.Log("the kernel has closed the connection; trying again")
			n.PowerOff()
			continue
		}
		events := n.MustShell("dmesg | grep -oE 'No longer connected|sendmsg returned' | uniq").Stdout
		if events != "No longer connected\nsendmsg returned\n" {
			t.Errorf("want the node's death, and then the end of the blocked sends:\n%s", n.MustShell("dmesg | grep o2net").Stdout)
		}
		return c
	}
}
