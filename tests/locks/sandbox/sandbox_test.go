// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// locker is the path of that program in a guest.
const locker = "/usr/local/bin/locker"

// The cases share one cluster. The others run while the stuck requests become old enough to be reported.
func TestSandboxes(t *testing.T) {
	c := bootCluster(t, 2)
	startOrdinaryWaits(t, c)
	hang(t, c, "try", "unlink")
	t.Run("guide", func(t *testing.T) { testGuide(t, c) })
	t.Run("process 1", func(t *testing.T) { testProcessOne(t, c) })
	t.Run("hung sweep", func(t *testing.T) { testHungSweep(t, c.Node(1)) })
	t.Run("ProcSubset", func(t *testing.T) { testProcSubset(t, c.Node(0)) })
	t.Run("contention", func(t *testing.T) { testContention(t, c, cheapCases, "5s") })
	t.Run("stuck", func(t *testing.T) { wantStuck(t, c, "try", "unlink") })
}

// installRuntime is a script that installs Podman and runc from the current directory. A guest has no
// D-Bus, and its root supports neither pivot_root(2) nor another overlay.
const installRuntime = `
	for file in usr/bin/podman usr/bin/runc usr/bin/conmon usr/lib/podman usr/share/containers usr/lib/*/lib*.so.*; do
		test -e /$file || test ! -e $file || ln -s "$PWD/$file" /$file
	done
	mkdir -p /etc/containers
	cp etc/containers/policy.json /etc/containers
	cat >/etc/containers/containers.conf <<-END
	[containers]
	netns = "host"
	[engine]
	runtime = "runc"
	cgroup_manager = "cgroupfs"
	no_pivot_root = true
	END
	cat >/etc/containers/storage.conf <<-END
	[storage]
	driver = "vfs"
	runroot = "/run/containers"
	graphroot = "/var/lib/images"
	END
`

// bootCluster boots nodes with systemd and our package. They have a heartbeat and the lock group shop, as in docs/security.md.
// The scripts run on each node before its boot.
func bootCluster(t *testing.T, nodes int, scripts ...string) *lab.Cluster {
	t.Helper()
	program := build(t, "./locker")
	c := lab.Start(t, lab.Nodes(nodes), lab.Disk("data", "64M"), lab.Memory("512M"), lab.KeepRoot("512M"))
	for _, n := range c.Nodes() {
		rig.Alone(n)
		n.Push(program, locker)
		n.Push(rig.Deb(t), "/tmp/o2cb.deb")
	}
	rig.Format(c)
	rig.Configure(c)
	for _, script := range scripts {
		rig.Together(t, c.Nodes(), script)
	}
	rig.Together(t, c.Nodes(), "set -e; cd "+shellword.Quote(repo.Path(".cache/containers"))+installRuntime+`
		rm -f /etc/init.d/*
		DEBIAN_FRONTEND=noninteractive dpkg --force-depends --install /tmp/o2cb.deb
		echo shop:x:4711: >>/etc/group
		printf '%s\n' O2CB_ENABLED=true O2CB_BOOTCLUSTER=`+rig.Name+` O2CB_LOCK_GROUP=shop >/etc/default/o2cb
		echo `+c.Disk(0)+` >/etc/ocfs2/heartbeats
		sync`)
	for _, n := range c.Nodes() {
		n.PowerOff()
		booted.PowerOn(t, n, "systemd")
	}
	booted.Together(t, c.Nodes(), rig.SystemdBooted+"; systemctl is-active o2cb-cluster")
	return c
}

// build builds a static program from a package or a file, and returns its path.
func build(t *testing.T, source string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "program")
	cmd := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", program, source)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", cmd, err, out)
	}
	return program
}

// buildText is build for the text of a program.
func buildText(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return build(t, file)
}

// readFile returns a file of the repository.
func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(repo.Path(name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
