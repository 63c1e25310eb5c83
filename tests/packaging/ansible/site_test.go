// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// The blocks of docs/ansible.md.
const (
	installBlock = iota
	filesBlock
	checkBlock
	playBlock
	addBlock
	tableBlock
	blocks
)

// site is machines without o2cb and ocfs2-tools. The controller logs in as a user who may use sudo.
// The machines cannot log in to each other.
type site struct {
	*lab.Cluster
	t          *testing.T
	controller *controller
	blocks     []guide.Block
	names      *strings.Replacer
}

// newSite boots machines, installs the collection, and writes the inventory and the playbook of the page. The page's
// nodes that are not in names are left out of the inventory.
func newSite(t *testing.T, release string, names ...string) *site {
	return newSiteWithRoot(t, release, release+"-systemd-ansible", names)
}

// newSiteWithRoot is like newSite, but the machines have another root of that release, and more options.
func newSiteWithRoot(t *testing.T, release, root string, names []string, options ...lab.Option) *site {
	c := booted.Machines(t, root, len(names), rig.FewGenerators+"\n"+`mkdir /srv/repository && mv /root/o2cb_*.deb /srv/repository/o2cb.deb && ln -s /var/cache/apt/archives /srv/repository
		rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/* /var/cache/apt/*.bin
		echo 'deb [trusted=yes] file:/srv/repository ./' >/etc/apt/sources.list
		useradd -m ann && echo 'ann ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ann && mkdir /home/ann/.ssh`,
		append(options, lab.Names(names...), lab.Disk("data", "384M"))...)
	s := &site{Cluster: c, t: t, controller: newController(t, release)}
	key := s.controller.shell(0, "ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub")
	index, config := packageIndex(t, release), ""
	for _, n := range c.Nodes() {
		n.WriteFile("/srv/repository/Packages", index, 0o644)
		n.WriteFile("/home/ann/.ssh/authorized_keys", []byte(key), 0o644)
		config += forward(t, n)
	}
	booted.Together(t, c.Nodes(), "rm -f /run/nologin && apt-get -qq update") // these machines lack the service that removes the file
	deb, err := os.ReadFile(rig.Deb(t))
	if err != nil {
		t.Fatal(err)
	}
	s.controller.write("o2cb.deb", string(deb))
	s.controller.write(".ssh/config", config)
	s.controller.write("ansible.cfg", `[defaults]
remote_user = ann
interpreter_python = /usr/bin/python3
timeout = 120
callback_result_format = yaml
[ssh_connection]
pipelining = true
ssh_args = -o ControlMaster=auto -o ControlPersist=10m
`)
	replaced := []string{"/dev/sdb1", c.Disk(0)}
	if len(names) < 3 {
		replaced = append(replaced, "gamma\n", "")
	}
	s.names, s.blocks = strings.NewReplacer(replaced...), booted.Read(t, "docs/ansible.md", nil).Blocks
	if len(s.blocks) != blocks {
		t.Fatalf("the page has %d blocks, and the tests know %d", len(s.blocks), blocks)
	}
	s.typeBlock(installBlock)
	s.typeBlock(filesBlock)
	return s
}

// packageIndex returns the index of a repository with our package and the archives of the root. Ansible's apt module
// needs minutes in a guest to read the index of all Debian.
func packageIndex(t *testing.T, release string) []byte {
	const script = `describe() {
			dpkg-deb --field "$1" && printf 'Filename: %s\nSize: %s\nSHA256: %.64s\n\n' "$2" "$(stat -c %s "$1")" "$(sha256sum <"$1")"
		}
		describe "$2" o2cb.deb && cd "$1/var/cache/apt" && for deb in archives/*.deb; do describe "$deb" "$deb" || exit; done`
	index, err := exec.CommandContext(t.Context(), "sh", "-c", script, "sh", booted.Root(t, release+"-systemd-ansible"), rig.Deb(t)).Output()
	if err != nil {
		t.Fatal(err)
	}
	return index
}

// typeBlock types a block of the page, and returns its output.
func (s *site) typeBlock(block int, want ...string) string {
	s.t.Helper()
	return s.run(s.names.Replace(s.blocks[block].Text), 0, want)
}

// play runs the playbook with more arguments. It leaves out the tasks that install, which take most of the time.
func (s *site) play(args string, status int, want ...string) string {
	s.t.Helper()
	return s.run("ansible-playbook -i inventory cluster.yml --skip-tags o2cb_install "+args, status, want)
}

// run runs a script on the controller, and checks its exit status and its output.
func (s *site) run(script string, status int, want []string) string {
	s.t.Helper()
	began := time.Now()
	out := s.controller.shell(status, script)
	s.t.Logf("%s: %v, %d rounds", strings.TrimSpace(script), time.Since(began).Round(time.Second), strings.Count(out, "Run o2cb_ctl converge"))
	s.expect(out, want...)
	return out
}

// expect looks for texts in an output. Ansible breaks long lines.
func (s *site) expect(out string, want ...string) {
	s.t.Helper()
	for _, text := range want {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			s.t.Errorf("%q is missing in\n%s", text, withoutRounds(out))
		}
	}
}

// unchanged checks that a play reports no change.
func (s *site) unchanged(out string) {
	s.t.Helper()
	if regexp.MustCompile(`changed=[1-9]`).MatchString(out) || !strings.Contains(out, "changed=0") {
		s.t.Errorf("the play reports a change:\n%s", withoutRounds(out))
	}
}

func withoutRounds(out string) string {
	return regexp.MustCompile(`(?m)^TASK .*(converge|next round).*\n((ok|included|skipping).*\n)*\n`).ReplaceAllString(out, "")
}

// shared checks that the nodes have one volume mounted, now and at each boot.
func (s *site) shared(nodes []*lab.Node) {
	s.t.Helper()
	word := time.Now().Format(time.RFC3339Nano)
	nodes[0].MustShell("echo " + word + " >/srv/data/greeting")
	booted.Together(s.t, nodes, "grep -F "+word+" /srv/data/greeting && grep '/srv/data.ocfs2' /etc/fstab && systemctl is-enabled o2cb-cluster")
}
