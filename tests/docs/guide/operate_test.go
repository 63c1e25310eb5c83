// SPDX-License-Identifier: Apache-2.0

package guide_test

import (
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	newAddress     = "10.9.0.12"
	serviceAddress = "10.9.0.80"
)

// prepareMachine switches off the servers that the root has for other tests, and gives root a key for ssh.
const prepareMachine = rig.FewGenerators + `
for unit in postgresql postgresql@ nfs-server nfs-blkmap rpcbind nbd-server iscsid open-iscsi; do
	ln -sf /dev/null /etc/systemd/system/$unit.service
done
mkdir -p -m 700 /root/.ssh
echo 'StrictHostKeyChecking accept-new' >/root/.ssh/config`

// An operator types the procedures of the manual on two machines with systemd and the default timeouts.
type operator struct {
	*testing.T
	alpha, beta *lab.Node
	both        []*lab.Node
	names       *strings.Replacer
}

// TestProcedures types the sections of docs/operate.md whose commands are indented, and steps 1 to 3 of docs/clinit.md.
// It stops and starts the nodes in both ways: first with "service", and then, under clinit, with clhalt and clform.
func TestProcedures(t *testing.T) {
	rig.Soak(t)
	if os.Getuid() != 0 {
		t.Skip("a clean Debian needs root")
	}
	c := booted.Machines(t, "bookworm-systemd-installed", 2, prepareMachine, lab.Names("alpha", "beta"),
		lab.Disk("data", "192M"), lab.Disk("archive", "192M"), lab.Disk("by-hand", "192M"))
	o := operator{t, c.Node(0), c.Node(1), c.Nodes(), strings.NewReplacer("/dev/sdb1", c.Disk(0), "/dev/sdd1", c.Disk(1),
		"192.0.2.80", serviceAddress, "eth0", "vec0")}
	o.typeOn(o.both, "apt-get -qq install nginx /root/o2cb_*.deb >/dev/null")
	rig.Trust(o.alpha, o.beta)
	rig.Trust(o.beta, o.alpha)
	words, err := guide.Shown("docs/guide.md", "o2cb_ctl init")
	if err != nil {
		t.Fatal(err)
	}
	o.typeOn(o.both[:1], strings.Join(words, " ")+" --erase /dev/sdb1\necho hello >/srv/data/greeting")

	o.addVolumes(c.Disk(2))
	o.changeTimeout()
	o.surviveMachine()
	o.changeAddress()
	o.takeApart()
}

// typeOn types a script with the names of the manual on several nodes at once. Every command has to succeed.
func (o operator) typeOn(nodes []*lab.Node, script string) {
	o.Helper()
	script = o.names.Replace(script)
	var typed []*lab.Process
	for _, n := range nodes {
		typed = append(typed, n.Start(lab.Command{Args: []string{"bash", "-ec", script}, Env: []string{"DEBIAN_FRONTEND=noninteractive"}}))
	}
	for i, p := range typed {
		r := p.Wait()
		o.Logf("%s# %s\n%s%s", nodes[i].Name(), script, r.Stdout, r.Stderr)
		if r.Status != 0 {
			o.Errorf("%s: status %d", nodes[i].Name(), r.Status)
		}
	}
}

// section returns the indented commands of a section of docs/operate.md, which must have that many.
func (o operator) section(heading string, count int) []string {
	o.Helper()
	lines, err := guide.Section("docs/operate.md", heading)
	if err != nil || len(lines) != count {
		o.Fatalf("%s: got %q and %v, want %d commands", heading, lines, err, count)
	}
	return lines
}

// healthy waits until both nodes say so, and have the volumes.
func (o operator) healthy() {
	o.Helper()
	for _, n := range o.both {
		rig.Await(o, n, "the cluster is healthy", "o2cb_ctl status | head -n 1 | grep -q ^healthy", "o2cb_ctl status")
	}
	o.typeOn(o.both, "o2cb_ctl status; cat /srv/data/greeting /srv/archive/greeting")
}

// serves waits until a node has the service's address, and its web server answers the other node.
func (o operator) serves(server, client *lab.Node) {
	o.Helper()
	booted.Await(o.T, server, "ip -o address | grep -q "+serviceAddress)
	booted.Await(o.T, client, `bash -c 'exec 3<>/dev/tcp/`+serviceAddress+`/80 && printf "GET / HTTP/1.0\r\n\r\n" >&3 && grep -q nginx <&3'`)
	o.typeOn([]*lab.Node{client}, "if ip -o address | grep "+serviceAddress+" || pgrep nginx; then exit 1; fi")
}

const isOffline = "o2cb_ctl status | head -n 1 | grep ^offline"

// addVolumes adds one volume with init and one by hand, while a process keeps the first volume busy.
func (o operator) addVolumes(third string) {
	lines := o.section("Add a volume", 6)
	o.typeOn(o.both, "systemd-run --unit busy --working-directory /srv/data sleep infinity")
	o.typeOn(o.both[:1], lines[0]+" --erase /dev/sdd1\necho hello >/srv/archive/greeting")
	byHand := strings.NewReplacer("/dev/sdd1", third, "archive", "by-hand")
	o.typeOn(o.both[:1], byHand.Replace(lines[1]))
	o.typeOn(o.both, byHand.Replace(strings.Join(lines[2:], "\n"))+"\ntouch /srv/by-hand/$(hostname)")
	o.typeOn(o.both, "ls /srv/by-hand/alpha /srv/by-hand/beta; systemctl is-active busy; systemctl stop busy")
	o.healthy()
}

func (o operator) changeTimeout() {
	o.typeOn(o.both, "service ocfs2 stop\nservice o2cb stop\n"+isOffline)
	o.typeOn(o.both, o.section("Change a timeout", 1)[0])
	o.typeOn(o.both, strings.Join(o.section("Start again", 2), "\n"))
	o.typeOn(o.both, "grep -x 61 /sys/kernel/config/cluster/web/heartbeat/dead_threshold; ls /srv/by-hand/alpha")
	o.healthy()
}

// surviveMachine types steps 1 to 3 of docs/clinit.md.
func (o operator) surviveMachine() {
	step := func(heading string) string {
		lines, err := guide.Section("docs/clinit.md", heading)
		if err != nil || len(lines) == 0 {
			o.Fatalf("%s: got %q and %v", heading, lines, err)
		}
		return strings.Join(lines, "\n") + "\n"
	}
	o.typeOn(o.both[:1], step("1. Add it")+"clinit --wait move web alpha")
	o.serves(o.alpha, o.beta)
	if got, want := o.beta.MustShell("grep -v '^#' /etc/cltab | grep .").Stdout, o.names.Replace(step("3. Change its table")); got != want {
		o.Errorf("add has written\n%sand the page shows\n%s", got, want)
	}
	o.typeOn(o.both[:1], "echo :::prefer:web=alpha >>/etc/cltab; clbuild --yes; ssh beta grep prefer /etc/cltab")
	for line := range strings.Lines(step("2. Stop and move it")) {
		if strings.HasPrefix(line, "clstat") { // it follows the freeze, so its verdict is degraded
			line = "set +e; " + line + "test $? = 1"
		}
		o.typeOn(o.both[1:], line)
	}
	for _, n := range o.both { // the move has not undone the stop
		booted.Await(o.T, n, "! pgrep nginx && ! ip -o address | grep "+serviceAddress)
	}
	o.typeOn(o.both[1:], "clinit thaw --all; clinit undrain; clinit --wait web run; clinit --wait move web beta")
	o.serves(o.beta, o.alpha)
}

// addressCommands returns two scripts of docs/scripting.md, with beta as the node: the edit of the file, and its application to the kernel.
func (o operator) addressCommands() []string {
	o.Helper()
	page := booted.Read(o.T, "docs/scripting.md", nil, "gamma", "beta", "192.0.2.13", newAddress)
	block := page.Text(page.Blocks[page.Index(o.T, "o2cb_ctl plan")])
	edit, apply, _ := strings.Cut(block, "\n")
	return []string{edit, apply}
}

// changeAddress renumbers the node that runs the group. The other node takes the group and keeps its volumes.
func (o operator) changeAddress() {
	lines := o.addressCommands()
	o.typeOn(o.both[1:], "clhalt\n"+isOffline)
	o.serves(o.alpha, o.beta)
	o.typeOn(o.both[1:], "ip address del "+o.beta.Addr()+"/24 dev eth0; ip address add "+newAddress+"/24 dev eth0")
	o.typeOn(o.both, `sed 's/^`+o.beta.Addr()+`\b/`+newAddress+`/' /etc/hosts >/tmp/hosts; cat /tmp/hosts >/etc/hosts`+"\n"+lines[0])
	o.typeOn(o.both[:1], lines[1])
	o.typeOn(o.both[1:], "clform")
	o.healthy()
	o.typeOn(o.both, "grep -x "+newAddress+" /sys/kernel/config/cluster/web/node/beta/ipv4_address")
	o.typeOn(o.both[:1], "clinit --wait move web beta")
	o.serves(o.beta, o.alpha)
}

// takeApart also stops and starts all nodes at once. In the end a machine boots without the cluster.
func (o operator) takeApart() {
	o.typeOn(o.both[:1], "clhalt --all --force")
	o.typeOn(o.both, isOffline)
	o.typeOn(o.both[:1], "clform --all")
	o.healthy()
	booted.Await(o.T, o.alpha, "clstat web | grep -q '^web *run *DONE'")

	o.typeOn(o.both[:1], "clhalt --all --force")
	o.typeOn(o.both, isOffline+"\n"+strings.Join(o.section("Take the cluster apart", 3), "\n"))
	o.typeOn(o.both, "systemctl disable --now clinit clnbd\nmv /etc/cltab /etc/cltab.removed\nsystemctl daemon-reload\nsystemctl start nginx")
	booted.Reboot(o.T, o.alpha, "systemd")
	o.typeOn(o.both, "if grep ' ocfs2 ' /proc/mounts || ls -d /sys/kernel/config/cluster/*; then exit 1; fi\n"+
		"systemctl --failed --no-legend | { ! grep -E 'o2|ocfs2|clinit|srv-'; }")
	rig.Undamaged(o.T, o.alpha, o.names.Replace("/dev/sdb1"))
	o.typeOn(o.both, "apt-get -qq remove o2cb >/dev/null")
	o.typeOn(o.both[:1], "wipefs -a /dev/sdb1\nif blkid -p /dev/sdb1; then exit 1; fi")
}
