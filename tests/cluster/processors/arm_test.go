// SPDX-License-Identifier: Apache-2.0

package processors

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestARM64 installs the package on an arm64 node. That node shares a volume and a lock with an amd64 node, and each
// of them recovers the other after a power cut. The timeouts are the defaults.
func TestARM64(t *testing.T) {
	rig.Soak(t)
	output(t, "tests/packages", "arm64")
	deb, _ := dist(t, "arm64")
	probe := filepath.Join(t.TempDir(), "folio")
	output(t, "env", "GOARCH=arm64", "CGO_ENABLED=0", "go", "-C", "tests", "build", "-o", probe, "./cluster/processors/folio")
	for _, c := range []struct {
		kernel   string
		pageSize int
	}{{"arm64", 4 << 10}, {"arm64-16k", 16 << 10}} {
		t.Run(c.kernel, func(t *testing.T) {
			t.Parallel()
			s := start(t, c.kernel, deb)
			s.arm.Push(probe, "/usr/bin/folio")
			if got := s.run(s.arm, "getconf PAGESIZE"); got != fmt.Sprint(c.pageSize) {
				t.Fatalf("the pages have %s bytes, want %d", got, c.pageSize)
			}
			// This small system has no iproute2.
			if got := s.run(s.arm, `printf '%s\n' web:a::once:true :::service:web :::address:web=192.0.2.9/24@lo | clinit check -`); !strings.Contains(got, "ip is missing") {
				t.Errorf("clinit check accepts an address without ip: %s", got)
			}
			s.mount(s.arm)
			s.mount(s.amd)
			s.count()
			s.cutWithCachedJournal(c.pageSize)

			s.amd.Boot()
			s.equip()
			s.mount(s.amd)
			s.cut(s.arm, s.amd, func() {})
			s.run(s.amd, "umount /mnt")
			rig.Undamaged(t, s.amd, s.amd.Disk(0))
		})
	}
}

// site is a cluster of two nodes with one volume.
type site struct {
	*lab.Cluster
	t        *testing.T
	arm, amd *lab.Node
}

func start(t *testing.T, kernel, deb string) *site {
	c := lab.Start(t, lab.Disk("data", "2G"), lab.ARM64(0, repo.Path(".cache/arm64", kernel), repo.Path(".cache/arm64/root")))
	s := &site{c, t, c.Node(0), c.Node(1)}
	s.arm.Push(deb, "/tmp/o2cb.deb")
	s.arm.Push(repo.Path(".cache/arm64/ocfs2-tools.deb"), "/tmp/ocfs2-tools.deb")
	s.run(s.arm, "DEBIAN_FRONTEND=noninteractive dpkg -i /tmp/ocfs2-tools.deb /tmp/o2cb.deb")
	t.Log("the arm64 node has", s.run(s.arm, "uname -rm"))
	s.equip()
	s.run(s.amd, "mkfs.ocfs2 -q -x -b 4096 -N 2 --cluster-stack=o2cb --cluster-name="+rig.Name+" $disk")
	return s
}

// equip gives the amd64 node the program, after each boot.
func (s *site) equip() {
	rig.Install(s.t, s.amd, "ocfs2_hb_ctl")
	s.run(s.amd, "cp /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools; ln -sf o2cb_ctl /sbin/mount.ocfs2")
}

// run returns the output of a script that must succeed. The script finds the node's name of the disk in $disk.
func (s *site) run(n *lab.Node, script string) string {
	s.t.Helper()
	return strings.TrimSpace(n.MustShell("set -e; disk=" + n.Disk(0) + "\n" + script).Stdout)
}

func (s *site) mount(n *lab.Node) {
	s.t.Helper()
	n.WriteFile(rig.ConfigPath, []byte(rig.Config(s.Cluster)), 0o644)
	s.run(n, "o2cb_ctl online "+rig.Name+"; mkdir -p /mnt; mount -t ocfs2 $disk /mnt")
}

// count lets both nodes raise a number under one lock, and compare their configurations.
func (s *site) count() {
	s.t.Helper()
	s.run(s.amd, "echo 0 >/mnt/count")
	rig.Together(s.t, s.Nodes(), `for i in 1 2 3 4 5; do o2cb_ctl lock shop count -- sh -c 'n=$(cat /mnt/count); sleep 1; echo $((n + 1)) >/mnt/count' || exit; done`)
	for _, n := range s.Nodes() {
		if got := s.run(n, "cat /mnt/count"); got != "10" {
			s.t.Errorf("%s reads the count %s, want 10", n.Name(), got)
		}
		rig.Await(s.t, n, "the verdict is healthy", "o2cb_ctl status --check", "o2cb_ctl status")
	}
}

// cut cuts the power of a node that holds a lock and has just synced a file. The survivor must get both.
func (s *site) cut(victim, survivor *lab.Node, beforeWrite func()) {
	s.t.Helper()
	file := "/mnt/" + victim.Name()
	s.run(victim, "touch "+file+"; sync")
	holder := victim.Start(lab.Command{Args: []string{"o2cb_ctl", "lock", "shop", "count", "--", "sh", "-c", "echo held; exec sleep 1d"}})
	holder.WaitLine("held")
	if r := survivor.Shell("o2cb_ctl lock -n shop count -- true"); r.Status != 1 {
		s.t.Fatalf("lock -n beside a holder: status %d: %s", r.Status, r.Stderr)
	}
	beforeWrite()
	s.run(victim, "seq 10000 >/tmp/file; dd if=/tmp/file of="+file+" bs=64k conv=fsync")
	victim.PowerOff()
	if got := s.run(survivor, "debugfs.ocfs2 -n -R 'stat /"+victim.Name()+"' $disk | grep -o ' Size: [0-9]*'"); got != "Size: 0" {
		s.t.Fatalf("the change is in its final place already, so it needs no replay: %s", got)
	}
	s.run(survivor, "o2cb_ctl lock shop count -- true")
	rig.Await(s.t, survivor, "the journal is replayed", "dmesg | grep 'End replay journal'", "dmesg")
	if r := survivor.Shell("seq 10000 | cmp - " + file); r.Status != 0 {
		s.t.Fatalf("a synced write of %s is lost: %s%s", victim.Name(), r.Stdout, r.Stderr)
	}
}

// cutWithCachedJournal is replay.TestCachedJournal with the folios of arm64. See fault 15 in docs/kernel-faults.md.
func (s *site) cutWithCachedJournal(pageSize int) {
	s.t.Helper()
	s.cut(s.amd, s.arm, func() {
		var block, from, size, sizeInMiddle int64
		s.scan(s.run(s.arm, "debugfs.ocfs2 -n -R 'bmap //journal:0001 1' $disk"), &block) // the second to mount has slot 1
		journal := block * 4096
		middle := journal + 20<<20
		// The service is stopped only so that the probes see what dd has left.
		s.scan(s.run(s.arm, fmt.Sprintf(`pkill -STOP -x o2cb-fence; dd if=$disk of=/dev/null bs=1M count=%d
			folio $disk %d %d; pkill -CONT -x o2cb-fence`, journal>>20+32, journal, middle)), &from, &size, new(int64), &sizeInMiddle)
		s.t.Logf("the journal starts at %d KiB, in a folio of %d KiB at %d KiB", journal>>10, size>>10, from>>10)
		if size == 0 || sizeInMiddle == 0 {
			s.t.Fatal("the journal is not in the page cache")
		}
		if pageSize > 4<<10 && from >= journal&^(2<<20-1) {
			s.t.Fatal("the folio is too small: a drop in units of 2 MiB would reach it")
		}
		// After this, a service that is slow cannot be the reason for a loss.
		rig.Await(s.t, s.arm, "the middle of the journal is dropped", fmt.Sprintf(`test "$(folio %s %d)" = '0 0' && sleep 2`, s.arm.Disk(0), middle), "ps ax")
	})
}

func (s *site) scan(text string, numbers ...any) {
	s.t.Helper()
	if _, err := fmt.Sscan(text, numbers...); err != nil {
		s.t.Fatalf("%q: %v", text, err)
	}
}
