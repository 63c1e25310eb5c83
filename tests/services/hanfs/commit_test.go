// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// A committer needs the stock kernel, because User Mode Linux has no nftables for IP.

// slowCommit keeps the journal's timer from saving a change during a test.
const slowCommit = "barrier=1,sync,commit=600"

const (
	committer = "$(cat /run/hanfs/nfs/hanfs-commit)"
	holding   = "grep -q holding /run/hanfs/nfs/commit.state && kill -0 " + committer
)

// stockServer boots one node with a volume, and returns it with the command that mounts the volume, and an unused disk.
// The node is its own client, because each emulated machine is slow.
func stockServer(t *testing.T, settings string) (n *lab.Node, mountVolume, spare string) {
	t.Helper()
	c := lab.Start(t, lab.QEMU(), lab.Nodes(1), lab.Disk("data", "64M"), lab.Disk("more", "64M"),
		lab.BootLimit(patience), lab.RunLimit(patience))
	n = c.Node(0)
	install(t, n, settings)
	mountVolume = "mkdir -p /srv/data && mount -t ocfs2 -o " + slowCommit + " " + c.Disk(0) + " /srv/data"
	n.MustShell("mkfs.ocfs2 -q -x -M local -J size=4M " + c.Disk(0) + " && " + mountVolume + " && mkdir /srv/data/home")
	return n, mountVolume, c.Disk(1)
}

// flushRules does what "nft flush table inet hanfs" does. The guests have no nft.
func flushRules([]string) int {
	message := func(kind netlink.HeaderType, flags netlink.HeaderFlags, data ...byte) netlink.Message {
		return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: data}
	}
	table, _ := netlink.MarshalAttributes([]netlink.Attribute{{Type: unix.NFTA_RULE_TABLE, Data: []byte("hanfs\x00")}})
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err == nil {
		_, err = conn.SendMessages([]netlink.Message{
			message(unix.NFNL_MSG_BATCH_BEGIN, 0, 0, 0, 0, unix.NFNL_SUBSYS_NFTABLES),
			message(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_DELRULE, netlink.Acknowledge, append([]byte{unix.NFPROTO_INET, 0, 0, 0}, table...)...),
			message(unix.NFNL_MSG_BATCH_END, 0, 0, 0, 0, unix.NFNL_SUBSYS_NFTABLES),
		})
	}
	if err == nil {
		_, err = conn.Receive()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// TestRenameSurvives: a power cut of the server loses no change that it has acknowledged. That includes a volume that is
// mounted below an export after the start, and changes after a flush of the firewall.
func TestRenameSurvives(t *testing.T) {
	rig.Soak(t)
	n, mountVolume, spare := stockServer(t, strings.Replace(settings, "fsid=0", "fsid=0,crossmnt", 1))
	n.MustShell("hanfs start nfs")
	mount(n)
	mountBelow := "mount -t ocfs2 -o " + slowCommit + " " + spare + " /srv/data/home/more"
	n.MustShell("mkfs.ocfs2 -q -x -M local -J size=4M " + spare + " && mkdir /srv/data/home/more && " + mountBelow)
	// The committer has synced the new volume, and does not keep it busy.
	n.MustShell("touch /mnt/old /mnt/gone && umount /srv/data/home/more && " + mountBelow + " && exportfs -f")
	says(t, n, "hanfs check nfs", "/srv/data/home/more is mounted without commit=1")
	if r := n.RunSelf("flush-rules"); r.Status != 0 {
		t.Fatal(r.Stderr)
	}
	n.MustShell(`set -e; cd /mnt; touch more/old; sync -f /srv/data /srv/data/home/more
		mkdir made; rm gone; chmod 600 old; mv old made/new; mv more/old more/new`)
	n.PowerOff()
	n.Boot()
	const want = "made/new 600\nmore/new 644\n"
	if got := n.MustShell(mountVolume + " && " + mountBelow + ` && find /srv/data/home -type f -printf '%P %m\n' | sort`).Stdout; got != want {
		t.Errorf("after the power cut the files are %q, want %q", got, want)
	}
}

// TestCostOfCommitter compares the times of a client with the committer and without it. It also measures a committer
// without fanotify, which syncs before each batch of replies.
func TestCostOfCommitter(t *testing.T) {
	rig.Soak(t)
	n, _, _ := stockServer(t, settings)
	// The replies from this address pass while no committer runs.
	n.MustShell("hanfs start nfs && mkdir -p /mnt && mount -t nfs4 -o vers=4.2,hard 127.0.0.1:/ /mnt")
	n.MustShell("mkdir /tmp/small && for i in $(seq 200); do echo $i >/tmp/small/$i; done && dd if=/dev/zero of=/mnt/large bs=1M count=8 conv=fsync")
	const (
		stop   = "kill " + committer + " || true"
		groups = "/proc/sys/fs/fanotify/max_user_groups"
		start  = "; sleep 0.5; hanfs start nfs && " + holding
	)
	// compare runs a script twice after each of two preparations, in turns.
	compare := func(name, script, before, base string) {
		var times [2]time.Duration
		for range 2 {
			for i, prepare := range []string{before, base} {
				n.MustShell(prepare)
				began := time.Now()
				n.MustShell(script)
				times[i] += time.Since(began)
			}
		}
		t.Logf("%s: %v against %v: %.2f times", name, times[0]/2, times[1]/2, times[0].Seconds()/times[1].Seconds())
	}
	t.Run("committer", func(*testing.T) {
		compare("200 small files", "cp -r /tmp/small $(mktemp -d -p /mnt)", "true"+start, stop)
		compare("200 folders", "cd $(mktemp -d -p /mnt) && mkdir $(seq 200)", "true"+start, stop)
		compare("8 MiB", "dd if=/dev/zero of=/mnt/large bs=1M count=8 conv=fsync", "true"+start, stop)
	})
	t.Run("without-fanotify", func(*testing.T) {
		const read = "dd if=/mnt/large of=/dev/null bs=4K count=300 iflag=direct"
		always, usual := stop+"; echo 0 >"+groups+start, stop+"; echo 128 >"+groups+start
		compare("300 reads", read, always, usual)
		const write = `$| = 1; for (;;) { mkdir "/srv/data/local" and rmdir "/srv/data/local" or die $!; print "written\n"; select undef, undef, undef, 0.01 }`
		writer := n.Start(lab.Command{Args: []string{"perl", "-e", write}})
		writer.WaitLine("written")
		compare("300 reads beside a local writer", read, always, usual)
		select {
		case <-writer.Done():
			t.Errorf("the local writer has ended: %s", writer.Stderr())
		default:
		}
	})
}

// TestCommitter: an upgrade replaces the committer, and closes no connection. No fault of the committer lets a reply pass.
func TestCommitter(t *testing.T) {
	rig.Soak(t)
	text := strings.Replace(settings, "GRACE=15", "GRACE=60\nINTERVAL=1", 1)
	n, _, _ := stockServer(t, text)
	downgrade(n, rig.BuildRelease(t, rig.LastRelease(t)))
	n.MustRun("hanfs", "start", "nfs")
	mount(n)
	n.MustShell("touch /mnt/0")
	const connections = "ss -Htn state established '( dport = 2049 )' | awk '{print $3}'"
	connection := strings.TrimSpace(n.MustShell(connections).Stdout)
	install(t, n, text)
	n.MustShell("hanfs start nfs && " + holding + " && [ /proc/" + committer + "/exe -ef /usr/sbin/o2cb_ctl ]")
	n.MustShell("touch /mnt/upgraded")
	if now := n.MustShell(connections).Stdout; !strings.Contains(now, connection) {
		t.Errorf("the client's connection was %s and is %s", connection, now)
	}

	renames := 0
	held := func(fault, status, cure string) {
		t.Helper()
		n.MustShell(fault)
		rename := n.Start(lab.Command{Args: []string{"mv", fmt.Sprint("/mnt/", renames), fmt.Sprint("/mnt/", renames+1)}})
		renames++
		await(t, n, "hanfs status nfs | grep 'does not work: "+status+"'")
		select {
		case <-rename.Done():
			t.Errorf("a rename has ended after %s", fault)
		case <-time.After(12 * time.Second): // more than half a lease
		}
		n.MustShell(cure)
		if r := rename.Wait(); r.Status != 0 {
			t.Errorf("after %s: %s", fault, r.Stderr)
		}
		await(t, n, holding)
	}
	const syncer = "$(pgrep -P " + committer + ")"
	held("kill -STOP "+syncer, "the clients wait until", "kill -CONT "+syncer)
	held("kill -KILL "+committer, "hanfs-commit does not run", "hanfs start nfs")

	m := monitor(n)
	for fault, cause := range map[string]string{"kill -STOP " + committer: "it was stopped or killed", "kill -KILL " + syncer: "hanfs-sync has ended"} {
		n.MustShell(fault + " && mkdir /mnt/new && rmdir /mnt/new")
		m.WaitLine("restarted hanfs-commit: " + cause)
	}

	// A stop does not wait for a sync that hangs.
	n.MustShell("umount /mnt && pid=" + syncer + " && kill -STOP $pid && hanfs stop nfs && ! pgrep -x -r D,R,S,T hanfs-commit && kill -KILL $pid")
	m.Wait()
}

// TestCommitterVerdict: the verdict is degraded while the committer does not run, and the package stays where it is.
// A kernel without the queue is no reason for that.
func TestCommitterVerdict(t *testing.T) {
	c := start(t, 2, settings+"INTERVAL=1\n")
	here := c.Node(0)
	for _, n := range c.Nodes() {
		n.MustShell("ln -sf o2cb_ctl /usr/sbin/clinit; ln -sf o2cb_ctl /usr/sbin/clstat")
		n.MustShell("o2cb_ctl hanfs sample --table >/etc/cltab; setsid clinit -d >/tmp/clinit.log 2>&1 </dev/null &")
		await(t, here, "pgrep -f '^[^ ]*hanfs monitor'")
	}
	await(t, here, "clstat")
	here.MustShell("hanfs check nfs | grep 'this kernel cannot hold replies'")
	const server = "cat /run/hanfs/nfs/nfsdcld"
	before := here.MustShell(server).Stdout

	// This is what a killed committer leaves. Maintenance keeps the monitor from restarting it.
	here.MustShell("cd /run/hanfs/nfs && touch maintenance && sleep 2 && echo holding >commit.state")
	await(t, here, "clstat | grep 'hanfs-commit does not run'")
	if r := here.Run("clstat"); r.Status != 1 {
		t.Errorf("clstat exits with %d, want 1 for degraded: %s", r.Status, r.Stdout)
	}
	here.MustRun("hanfs", "start", "nfs")
	await(t, here, "clstat")
	if here.MustShell(server).Stdout != before {
		t.Error("the server was restarted")
	}
}
