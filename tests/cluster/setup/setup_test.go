// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

const mountAt = "/srv/data"

// start boots alpha, beta and more nodes. root of alpha can log in on beta.
func start(t *testing.T, names ...string) *lab.Cluster {
	t.Helper()
	c := lab.Start(t, lab.Nodes(len(names)), lab.Names(names...), lab.Disk("data", "192M"), lab.Disk("other", "192M"),
		lab.BootLimit(rig.Patience), lab.RunLimit(rig.Patience))
	var wait sync.WaitGroup
	for _, n := range c.Nodes() {
		wait.Go(func() { rig.Bare(n); rig.Equip(t, n) })
	}
	wait.Wait()
	rig.Trust(c.Node(0), c.Node(1))
	return c
}

// killAtEachStep types a command until it ends by itself. It kills the command at each step that it has not seen
// before, with its whole process group. On a busy machine a short step can pass unseen.
func killAtEachStep(t *testing.T, n *lab.Node, command string) lab.Result {
	t.Helper()
	r := n.Shell(`rm -f /tmp/status; mkdir -p /tmp/seen
		until [ -s /tmp/status ]; do
			setsid sh -c '` + command + `; echo $? >/tmp/status' &
			until [ -s /tmp/status ]; do
				running=$(pgrep -a -g $!) step=
				for each in look meet start format beat see mount; do
					case $running in *"init-step $each"*) [ -e /tmp/seen/$each ] || step=${step:-$each} ;; esac
				done
				[ "$step" ] || { sleep 0.2; continue; }
				kill -KILL -$! && echo "killed at $step"
				: >/tmp/seen/$step
				break
			done
			wait
		done
		exit $(cat /tmp/status)`)
	t.Log(r.Stdout + r.Stderr)
	return r
}

// TestInterrupted: after a full disk, and killed at any moment, the same command completes the work.
func TestInterrupted(t *testing.T) {
	c := start(t, "alpha", "beta")
	alpha, beta := c.Node(0), c.Node(1)
	command := fmt.Sprintf("o2cb_ctl init web alpha beta --disk %s --erase %[1]s --mount %s", c.Disk(0), mountAt)
	beta.MustShell("mkdir -p /etc/ocfs2 && mount -t tmpfs -o size=4k,mode=755 none /etc/ocfs2 && head -c 4096 /dev/zero >/etc/ocfs2/full")
	if r := killAtEachStep(t, alpha, command); r.Status != 1 || !strings.Contains(r.Stderr, "no space left on device") || !strings.Contains(r.Stderr, "type the same command again") {
		t.Errorf("with a full disk on beta: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	beta.MustShell("umount /etc/ocfs2")

	if r := killAtEachStep(t, alpha, command); r.Status != 0 || !strings.Contains(r.Stdout, "killed at") {
		t.Fatalf("status %d", r.Status)
	}
	alpha.WriteFile(mountAt+"/greeting", []byte("hello"), 0o644)
	if got := beta.MustRun("cat", mountAt+"/greeting").Stdout; got != "hello" {
		t.Errorf("beta reads %q", got)
	}
	for _, n := range c.Nodes() {
		if lines := n.MustRun("grep", "-c", "ocfs2", "/etc/fstab").Stdout; lines != "1\n" {
			t.Errorf("%s has it %s times in fstab", n.Name(), lines)
		}
		n.MustRun("umount", mountAt)
		rig.Await(t, n, "the unmount stops the heartbeat", "! ls -d /sys/kernel/config/cluster/web/heartbeat/*/", "o2cb_ctl heartbeat status; ps ax")
	}
	rig.Undamaged(t, alpha, c.Disk(0))
}

// TestUnfinished: --erase erases what a killed mkfs.ocfs2 has left, and not a volume whose lost+found was removed.
func TestUnfinished(t *testing.T) {
	c := start(t, "alpha", "beta")
	alpha := c.Node(0)
	command := fmt.Sprintf("o2cb_ctl init web --local --disk %s --erase %[1]s --mount %s", c.Disk(0), mountAt)
	// The limit for the size of its output kills mkfs.ocfs2 at the same place in every run.
	const mkfs = "mkfs.ocfs2 -x -N 2 --cluster-stack=o2cb --cluster-name=web "
	alpha.MustShell("place=$(" + mkfs + c.Disk(1) + " | grep -b 'Formatting Journals' | cut -d : -f 1); ! prlimit --fsize=$place " + mkfs + c.Disk(0) + " >/tmp/out")
	if out := alpha.MustShell(command).Stdout; !strings.Contains(out, "an unfinished OCFS2 volume) and make a volume") {
		t.Errorf("after a killed mkfs.ocfs2:\n%s", out)
	}
	alpha.MustShell("cd " + mountAt + " && rmdir lost+found && echo hello >greeting && cd / && umount " + mountAt + " && : >/etc/fstab")
	if out := alpha.MustShell(command + " --dry-run").Stdout; strings.Contains(out, "ERASE") || !strings.Contains(out, "alpha: mount ") {
		t.Errorf("without lost+found:\n%s", out)
	}
}

// TestVolumeOfPacemaker: every command gives the same advice, which works, and none changes the kernel's stack.
func TestVolumeOfPacemaker(t *testing.T) {
	c := start(t, "alpha", "beta")
	n, disk := c.Node(0), c.Disk(0)
	n.MustShell("cd /usr/sbin; mv mount.ocfs2 mount.ocfs2.ocfs2-tools; ln -s o2cb_ctl mount.ocfs2")
	n.MustShell("mkfs.ocfs2 -qx -N 2 -J size=4M --cluster-stack=pcmk --cluster-name=hacluster " + disk)
	uuid := n.MustShell("blkid -p -o value -s UUID " + disk).Stdout
	const convert = "o2cb_ctl online && tunefs.ocfs2 --update-cluster-stack "
	advises := func(command string, status int) {
		t.Helper()
		r := n.Shell(command)
		if r.Status != status || !strings.Contains(r.Stdout+r.Stderr, "unmount it on all nodes, then type on one node: "+convert+disk) {
			t.Fatalf("%s: status %d\n%s%s", command, r.Status, r.Stdout, r.Stderr)
		}
		n.MustShell("! grep pcmk /sys/fs/ocfs2/cluster_stack")
	}
	advises("mount -t ocfs2 "+disk+" /mnt", 1)
	// While Pacemaker still runs, its mounts pass the checks. dlm_controld makes this directory.
	n.MustShell("o2cb_ctl load && modprobe dlm && mkdir /sys/kernel/config/dlm/cluster && o2cb_ctl heartbeat check " + disk)
	command := fmt.Sprintf("o2cb_ctl init web --local --disk %s --mount %s", disk, mountAt)
	advises(command, 1)
	advises("mount -t ocfs2 "+disk+" /mnt", 1)
	advises("o2cb_ctl heartbeat check "+disk, 1)
	advises("o2cb_ctl heartbeat start "+disk, 1)
	advises("o2cb_ctl volume "+disk, 0)
	advises("echo "+disk+" /mnt ocfs2 _netdev 0 0 >/etc/fstab; o2cb_ctl doctor", 1)

	n.MustShell(": >/etc/fstab; modprobe ocfs2_stack_user; echo pcmk >/sys/fs/ocfs2/cluster_stack") // as after a mount by ocfs2-tools
	n.MustShell("echo y | { " + convert + disk + "; }")
	n.MustShell("o2cb_ctl heartbeat check " + disk)
	if rig.Soaking() {
		n.MustShell(command + " && touch " + mountAt + "/new")
	}
	if got := n.MustShell("blkid -p -o value -s UUID " + disk).Stdout; got != uuid {
		t.Errorf("the volume is %s, and was %s", got, uuid)
	}
}

// TestMembers: a third node comes, and goes, while the others write to the volume. Then it comes again, and is removed
// right after a power cut. Only the first node has the cluster's timeouts at the beginning.
func TestMembers(t *testing.T) {
	c := start(t, "alpha", "beta", "gamma")
	alpha, gamma := c.Node(0), c.Node(2)
	rig.Trust(alpha, gamma)
	alpha.MustRun("o2cb_ctl", "configure", "--no-start", "--heartbeat-threshold", "21")
	alpha.MustShell(fmt.Sprintf("o2cb_ctl init web alpha beta --disk %s --erase %[1]s --mount %s --slots 3", c.Disk(0), mountAt))
	writers := make([]*lab.Process, 2)
	for i := range writers {
		writers[i] = c.Node(i).Start(lab.Command{Args: []string{"sh", "-c", "i=0 file=" + mountAt + "/$(hostname); while ! test -e /tmp/stop; do i=$((i + 1)); echo $i >>$file || exit 1; sync $file; sleep 2; done"}})
	}
	typed := func(command string) string {
		words, err := guide.Shown("docs/operate.md", command)
		if err != nil {
			t.Fatal(err)
		}
		out := alpha.MustRun(words[0], words[1:]...).Stdout
		t.Log(out)
		return out
	}
	alpha.MustShell(`o2cb_ctl configure --no-start --fence-after never; umask 077; mkdir /etc/ocfs2/fence
		for n in beta gamma; do printf 'agent=fence_none\nplug=%s\npassword=Tr0ub4dor\n' $n >/etc/ocfs2/fence/$n; done`)
	if out := typed("o2cb_ctl node add"); strings.Contains(out, "Tr0ub4dor") {
		t.Error("node add shows the password of a fence device")
	}
	gamma.MustShell("find /etc/ocfs2/fence/beta -perm 600 | xargs -r cat | grep Tr0ub4dor && grep ^O2CB_FENCE_AFTER=never /etc/sysconfig/o2cb")
	gamma.MustShell("grep -x 1 /proc/sys/kernel/panic_on_oops")
	gamma.MustShell("ss -Htmn dport = 7777 | grep tb2097152")
	gamma.MustShell("test -s " + mountAt + "/alpha && touch " + mountAt + "/gamma")
	if r := alpha.Run("o2cb_ctl", "node", "add", "delta"); r.Status != 1 || !strings.Contains(r.Stderr, "delta: ssh cannot log in") {
		t.Errorf("a machine that does not exist: %d, %s", r.Status, r.Stderr)
	}
	// After a failure on another node, the same command completes the work.
	c.Node(1).MustShell("mount --bind -o ro /etc/ocfs2 /etc/ocfs2")
	if r := alpha.Run("o2cb_ctl", "node", "remove", "gamma"); r.Status != 1 || !strings.Contains(r.Stderr, "type the same command again") {
		t.Errorf("beta cannot write its file: %d, %s", r.Status, r.Stderr)
	}
	c.Node(1).MustRun("umount", "/etc/ocfs2")
	typed("o2cb_ctl node remove")
	alpha.MustShell("test -e /etc/ocfs2/fence/beta && test ! -e /etc/ocfs2/fence/gamma")
	if r := gamma.Shell("mountpoint " + mountAt + " || ls /sys/kernel/config/cluster/web || grep ocfs2 /etc/fstab"); r.Status == 0 {
		t.Errorf("gamma still has %s", r.Stdout)
	}
	typed("o2cb_ctl node add")
	gamma.PowerOff()
	if out := typed("o2cb_ctl node remove"); !strings.Contains(out, "If it boots with the shared disk") {
		t.Error("node remove does not warn of the machine that is off")
	}
	for i, w := range writers {
		c.Node(i).MustRun("touch", "/tmp/stop")
		if r := w.Wait(); r.Status != 0 {
			t.Errorf("the writer on %s: %s", c.Node(i).Name(), r.Stderr)
		}
		if nodes := c.Node(i).MustRun("ls", "/sys/kernel/config/cluster/web/node").Stdout; nodes != "alpha\nbeta\n" {
			t.Errorf("%s knows the nodes %q", c.Node(i).Name(), nodes)
		}
	}

	// For a second volume, init reads the cluster's name and its nodes from cluster.conf.
	words, err := guide.Shown("docs/operate.md", "o2cb_ctl init", "/dev/sdd1", c.Disk(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Log(alpha.MustShell(strings.Join(words, " ") + " --erase " + c.Disk(1) + " && touch /srv/archive/new").Stdout)
	c.Node(1).MustRun("ls", "/srv/archive/new")
}
