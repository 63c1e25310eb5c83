// SPDX-License-Identifier: Apache-2.0

package confined

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// site is two booted nodes with our rpm in /opt/o2cb.rpm. alpha has the lower number, so it accepts the connection.
type site struct {
	*testing.T
	lab         *lab.Cluster
	alpha, beta *lab.Node
	both        []*lab.Node
}

// labelledRoot returns a root of tests/labelled-root.
func labelledRoot(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), repo.Path("tests/labelled-root"), args...)
	var log strings.Builder
	cmd.Stderr = &log
	dir, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &log)
	}
	return string(dir)
}

// debianRoot returns a root with Debian's policy, which boots permissive.
func debianRoot(t *testing.T) string { return labelledRoot(t, "bookworm-systemd-confined") }

// redHatRoot returns a root that enforces Red Hat's policy.
func redHatRoot(t *testing.T) string {
	policy := os.Getenv("O2CB_POLICY")
	if policy == "" {
		t.Skip("this host lacks Red Hat's SELinux policy: see POLICY in tests/README.md")
	}
	return labelledRoot(t, "bookworm-systemd-installed-confined", policy)
}

// start boots alpha and beta. prepare runs on them first, without a policy. A third node has neither an init nor a policy.
func start(t *testing.T, root, prepare string, options ...lab.Option) *site {
	t.Helper()
	c := lab.Start(t, append([]lab.Option{lab.Names("alpha", "beta"), lab.Disk("data", "512M"), lab.Memory("768M"),
		lab.WholeRoot(root, "1500M"), lab.BootLimit(booted.Patience), lab.RunLimit(booted.Patience)}, options...)...)
	s := &site{T: t, lab: c, alpha: c.Node(0), beta: c.Node(1), both: c.Nodes()[:2]}
	for _, n := range c.Nodes() {
		n.Push(rig.RPM(t), "/opt/o2cb.rpm")
	}
	booted.Together(t, s.both, "set -e\n"+prepare+`
		sed -i s,/var/www/html,/srv/data/www, /etc/nginx/sites-available/default
		. /etc/selinux/config
		find /etc /opt /srv /usr /var -xdev -cnewer /opt/o2cb.rpm >/tmp/new
		ls -d /etc/host* /etc/mtab /etc/resolv.conf /opt/* >>/tmp/new
		grep -vxE '/(etc|usr|usr/(lib|share|bin)|var|var/lib)' /tmp/new | setfiles -F -f - /etc/selinux/$SELINUXTYPE/contexts/files/file_contexts
		sync`)
	for _, n := range s.both {
		n.PowerOff()
	}
	s.boot(s.both...)
	return s
}

const (
	// install works without a policy. This is a Debian, so rpm knows none of its packages.
	install = "rpm --nodeps --install /opt/o2cb.rpm\n"
	// relabel sets the labels that Red Hat's rpm sets by itself.
	relabel = "\nrpm -ql o2cb | grep -v ^/usr/share | restorecon -F -f -\n"
	// configure writes the files for a cluster that starts at boot.
	configure = `o2cb add-cluster web; o2cb add-node --ip 10.9.0.1 web alpha; o2cb add-node --ip 10.9.0.2 web beta
		o2cb_ctl configure --no-start --enabled=true --cluster web; mkdir /srv/data
`
	initCluster = "o2cb_ctl init web alpha beta --yes --disk $DISK --erase $DISK"
	addSite     = "clinit add site --unit nginx --address 10.9.0.80 --check http://10.9.0.80/"
	healthy     = "o2cb_ctl status >/root/status; head -n 1 /root/status | grep -x healthy"
)

func (s *site) boot(nodes ...*lab.Node) {
	s.Helper()
	for _, n := range nodes {
		booted.PowerOn(s.T, n, "systemd")
	}
	booted.Together(s.T, nodes, rig.SystemdBooted)
}

// try runs a script in a login of root, because the lab's own commands have the kernel's domain. It ends at the first failure.
func (s *site) try(n *lab.Node, script string) lab.Result {
	s.Helper()
	return n.Run("ssh", "-n", "127.0.0.1", "exec 2>&1; set -e; DISK="+s.lab.Disk(0)+"\n"+script)
}

const diagnosis = "timeout 60 o2cb_ctl status; systemctl --failed; journalctl -b -q | grep -v sshd | tail -n 80"

// run is try for a script that must succeed. It returns the output.
func (s *site) run(n *lab.Node, script string) string {
	s.Helper()
	r := s.try(n, script)
	s.Logf("%s# %s\n%s%s", n.Name(), script, r.Stdout, r.Stderr)
	if r.Status != 0 {
		s.Fatalf("status %d\n%s", r.Status, n.Shell(diagnosis).Stdout)
	}
	return r.Stdout
}

func (s *site) runOnBoth(script string) {
	s.Helper()
	s.run(s.alpha, script)
	s.run(s.beta, script)
}

// want runs a script, and compares its exit status and its output.
func (s *site) want(n *lab.Node, script string, status int, pattern string) string {
	s.Helper()
	r := s.try(n, script)
	s.Logf("%s# %s\n%s%s", n.Name(), script, r.Stdout, r.Stderr)
	if r.Status != status || !regexp.MustCompile(pattern).MatchString(r.Stdout) {
		s.Errorf("status %d; want %d and %q", r.Status, status, pattern)
	}
	return r.Stdout
}

// await repeats a script until it succeeds.
func (s *site) await(n *lab.Node, script string) {
	s.Helper()
	s.run(n, "until { "+script+"; } >/root/awaited 2>&1; do [ $SECONDS -lt 400 ] || { cat /root/awaited; exit 1; }; sleep 2; done")
}

// wantPage has one node write a new page, and checks that the confined nginx at an address serves it. That needs a cluster lock.
func (s *site) wantPage(writer *lab.Node, address string) {
	s.Helper()
	s.want(writer, "page=$RANDOM.html; echo new page >/srv/data/www/$page; curl -sS -m 120 "+address+"/$page", 0, "^new page\n$")
}

// pushProgram builds a program of the repository, and installs it in /usr/local/bin.
func (s *site) pushProgram(n *lab.Node, path string) {
	s.Helper()
	name := filepath.Base(path)
	file := filepath.Join(s.TempDir(), name)
	cmd := exec.CommandContext(s.Context(), "go", "build", "-C", repo.Path(path), "-o", file)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	n.Push(file, "/usr/local/bin/"+name)
}
