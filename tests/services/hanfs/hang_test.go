// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// The packages of TestHungDisk have these IPv6 addresses too.
const address6, second6 = "fd00:9::100", "fd00:9::101"

// v4Clients is the number of NFSv4 clients in TestHungDisk. Two NFSv3 clients follow them.
const v4Clients = 24

// TestHungDisk: while its disk hangs or fails, the server acknowledges no rename. When the disk returns, each rename
// succeeds once, the clients have their locks, and the monitors have not given up.
//
// Twenty NFSv4 clients and two NFSv3 clients use one package, and four use another one in a namespace. Half of each
// kind use IPv6.
func TestHungDisk(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.QEMU(), lab.Nodes(2), lab.Disk("data", "128M"), lab.Memory("512M"), lab.BootLimit(patience), lab.RunLimit(patience))
	server, client := c.Node(0), c.Node(1)
	serveTwoPackages(t, c, server)
	mountClients(c, client)
	monitors := []*lab.Process{monitor(server), server.Start(lab.Command{Args: []string{"sh", "-c", "exec hanfs monitor work 2>&1"}})}

	// Each client renames a file in its own directory, and records the result.
	round := 0
	startRenames := func(fault string) {
		round++
		client.MustShell(fmt.Sprintf(`: >/tmp/results; for dir in /tmp/dirs/*; do [ -e $dir/%d ] || exit 1; [ ! -e $dir/%d ]; done`, round, round+1))
		server.MustShell("sync -f /srv/data; " + fault)
		client.MustShell(fmt.Sprintf(`setsid perl -e 'for $dir (</tmp/dirs/*>) { fork and next; $dir = readlink $dir;
			$result = rename("$dir/%d", "$dir/%d") ? "renamed" : "$dir: $!"; open F, ">>/tmp/results"; print F "$result\n"; exit }' </dev/null >/dev/null 2>&1 &`,
			round, round+1))
	}
	noneAcknowledged := func(what string) {
		t.Helper()
		if results := client.MustShell("cat /tmp/results").Stdout; strings.Contains(results, "renamed") {
			t.Errorf("%s, the clients have these results:\n%s", what, results)
		}
	}
	resume := func() {
		t.Helper()
		server.MustShell("dmsetup resume --noudevsync data")
		began := time.Now()
		await(t, client, fmt.Sprintf("[ $(wc -l </tmp/results) = %d ]", v4Clients+2))
		t.Logf("the last rename has ended %v after the disk's return", time.Since(began).Round(time.Second))
		if r := client.Shell("grep -v renamed /tmp/results"); r.Stdout != "" {
			t.Errorf("some renames have failed:\n%s", r.Stdout)
		}
	}
	const suspend = "dmsetup suspend --nolockfs --noflush --noudevsync data"

	// The hang lasts for two leases, and a committer dies in the middle.
	const v3Connections = "ss -Htn state established '( dport = 2049 )' | awk '{print $3}' | sort; awk '/^device/ { v3 = $8 == \"nfs\" } v3 && $1 == \"xprt:\" { print $5 }' /proc/self/mountstats"
	before := client.MustShell(v3Connections).Stdout
	startRenames(suspend)
	time.Sleep(20 * time.Second)
	server.MustShell("kill -KILL " + committer)
	time.Sleep(20 * time.Second)
	leases := server.MustShell("cat /proc/fs/nfsd/clients/*/info /run/hanfs/.work.own/nfsd/clients/*/info | grep -E '^(status|seconds)'").Stdout
	if strings.Count(leases, "status: confirmed") != v4Clients {
		t.Errorf("some leases have expired:\n%s", leases)
	}
	for _, name := range []string{"nfs", "work"} {
		if r := server.Run("hanfs", "status", name); r.Status != 1 || !strings.Contains(r.Stdout, "the clients wait") {
			t.Errorf("hanfs status %s exits with %d: %s%s", name, r.Status, r.Stdout, r.Stderr)
		}
	}
	noneAcknowledged("during the hang")
	resume()
	monitors[0].WaitLine("restarted hanfs-commit")
	if after := client.MustShell(v3Connections).Stdout; after != before {
		t.Errorf("the NFSv3 clients had the connections %q, and have %q", before, after)
	}
	// A write through the descriptor fails if its lock was lost.
	client.MustShell("touch /tmp/write")
	await(t, client, fmt.Sprintf("[ $(wc -l </tmp/written) = %d ]", v4Clients+1))
	if r := client.Shell("grep -v kept /tmp/written"); r.Stdout != "" {
		t.Errorf("locks are lost:\n%s", r.Stdout)
	}
	if locks := server.MustShell("grep -c 'POSIX.* 0 EOF' /proc/locks").Stdout; locks != fmt.Sprintln(v4Clients+1) {
		t.Errorf("the server has these locks: %s", server.MustShell("cat /proc/locks").Stdout)
	}

	// Without this module, the kernel cannot abort a connection.
	server.MustShell("mkdir -p /etc/modprobe.d && echo 'install tcp_diag /bin/false' >/etc/modprobe.d/diag.conf && rmmod tcp_diag")
	startRenames(suspend)
	time.Sleep(25 * time.Second)
	server.MustShell("! grep ^tcp_diag /proc/modules")
	noneAcknowledged("without aborts")
	resume()
	for _, m := range monitors {
		select {
		case <-m.Done():
			t.Errorf("a monitor has given up: %s", m.Stdout())
		default:
			t.Logf("a monitor says: %s", m.Stdout())
		}
	}

	// The errors abort the journal, and the kernel then panics at the next change. So only one client may rename.
	client.MustShell("cd /tmp/dirs && rm $(ls | grep -vx 1)")
	server.ExpectOff()
	startRenames("dmsetup wipe_table --nolockfs --noudevsync data")
	time.Sleep(15 * time.Second)
	noneAcknowledged("after errors of the disk")
	server.PowerOff()
	client.PowerOff()
}

// serveTwoPackages serves nfs and work from a volume on the device data of the device mapper.
func serveTwoPackages(t *testing.T, c *lab.Cluster, n *lab.Node) {
	text := strings.Replace(settings, "GRACE=15", "GRACE=60\nADDRESS="+address6, 1)
	install(t, n, text+"NFSV3=yes\n")
	work := strings.NewReplacer(address, second, address6, second6, "/home", "/work", ".hanfs", ".work").Replace(text)
	n.WriteFile("/etc/hanfs/work.conf", []byte(work+"NAMESPACE=yes\n"), 0o644)
	n.WriteFile(rig.ConfigPath, []byte(rig.Config(c)), 0o644)
	portmapper(n)
	n.MustShell(fmt.Sprintf(`set -e
		echo 0 >/proc/sys/net/ipv6/conf/%[2]s/disable_ipv6; ip address add fd00:9::1/64 dev %[2]s nodad
		printf '%%s nfs\n' %[4]s %[5]s >>/etc/hosts
		modprobe dm-mod; dmsetup create data --noudevsync --table "0 $(blockdev --getsz %[1]s) linear %[1]s 0"; dmsetup mknodes
		o2cb_ctl online %[3]s
		echo 91 >/sys/kernel/config/cluster/%[3]s/heartbeat/dead_threshold # the host may be busy
		mkfs.ocfs2 -q -x -b 4096 -N 2 -J size=16M --cluster-stack=o2cb --cluster-name=%[3]s /dev/dm-0
		o2cb_ctl heartbeat start /dev/dm-0
		mount -t ocfs2 -o barrier=1,sync,commit=1 /dev/dm-0 /srv/data
		mkdir /srv/data/home /srv/data/work`, c.Disk(0), c.Interface(), rig.Name, address, address6))
	n.MustRun("hanfs", "start", "nfs")
	n.MustRun("hanfs", "start", "work")
}

// mountClients makes the clients of TestHungDisk. Client N has a directory to which /tmp/dirs/N points, and all but the
// last one hold a lock there. Each NFSv4 client has its own network namespace and host name.
func mountClients(c *lab.Cluster, n *lab.Node) {
	portmapper(n)
	n.MustShell(fmt.Sprintf(`set -e; link=%s last=%d nfs=%s nfs6=%s work=%s work6=%s
		echo 0 >/proc/sys/net/ipv6/conf/$link/disable_ipv6; ip address add fd00:9::2/64 dev $link nodad
		echo $nfs nfs >>/etc/hosts
		modprobe ipvlan; mkdir -p /tmp/dirs $(seq -f /mnt/%%g $((last + 2)))
		for i in $(seq $last); do
			touch /tmp/net$i; unshare --net=/tmp/net$i true
			ip link add link $link name own netns /tmp/net$i type ipvlan mode l2
			case $((i > 20)),$((i %% 2)) in 0,1) server=$nfs;; 0,0) server=[$nfs6];; 1,1) server=$work;; 1,0) server=[$work6];; esac
			nsenter --net=/tmp/net$i unshare --uts sh -efc "hostname client$i; echo 0 >/proc/sys/net/ipv6/conf/own/disable_ipv6
				printf '%%s\n' 'link set own up' 'address add 10.9.0.$((110 + i))/24 dev own' 'address add fd00:9::2:$i/64 dev own nodad' | ip -batch -
				mount -t nfs4 -o vers=4.2,hard $server:/ /mnt/$i"
		done
		mount -t nfs -o vers=3,hard $nfs:/srv/data/home /mnt/$((last + 1))
		mount -t nfs -o vers=3,hard,nolock "[$nfs6]:/srv/data/home" /mnt/$((last + 2))
		for i in $(seq $((last + 2))); do ln -s /mnt/$i/$i /tmp/dirs/$i; done
		perl -e 'for (</tmp/dirs/*>) { mkdir readlink and open F, ">$_/1" or die "$_: $!" }'
		: >/tmp/locked; : >/tmp/written
		setsid perl -e 'for $i (1 .. shift) { open $file[$i], ">/tmp/dirs/$i/lock" and flock $file[$i], 2 or die "$i: $!" }
			unlink "/tmp/locked"; sleep 1 until -e "/tmp/write"; open OUT, ">/tmp/written";
			for $i (1 .. $#file) { $fsync = 74; syswrite OUT, syswrite($file[$i], "x") && syscall($fsync, fileno $file[$i]) == 0 ? "kept\n" : "$i: $!\n" }
			sleep' $((last + 1)) </dev/null >/tmp/holder.log 2>&1 &
		while [ -e /tmp/locked ]; do sleep 1; [ ! -s /tmp/holder.log ] || { cat /tmp/holder.log >&2; exit 1; }; done`,
		c.Interface(), v4Clients, address, address6, second, second6))
}
