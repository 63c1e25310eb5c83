// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, map[string]func([]string) int{"https": serveHTTPS}) }

// file describes the device of beta. That node exists only in cluster.conf and as outlets of the mock.
const file = "/etc/ocfs2/fence/beta"

// example is a fence file in the manual.
type example struct {
	text   string
	values map[string]string
}

func examplesOf(t *testing.T, page string) (examples []example) {
	text, err := os.ReadFile(repo.Path(page))
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile(`(?m)^ *agent=.*\n(?: *\w+=.*\n)*`).FindAllString(string(text), -1) {
		e := example{block, map[string]string{}}
		for line := range strings.Lines(block) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			e.values[name] = value
		}
		examples = append(examples, e)
	}
	if len(examples) == 0 {
		t.Fatalf("%s has no example", page)
	}
	return examples
}

// guest is the only running node of a cluster.
type guest struct {
	*lab.Node
	t *testing.T
}

func startGuest(t *testing.T, options ...lab.Option) (guest, *lab.Cluster) {
	c := lab.Start(t, append(options, lab.Nodes(1))...)
	g := guest{c.Node(0), t}
	g.Push(rig.Tool(t, "o2cb_ctl"), "/usr/sbin/o2cb_ctl")
	rig.Configure(c)
	g.MustShell("mkdir -m 700 /etc/ocfs2/fence && ln -sf o2cb_ctl /usr/sbin/o2cb && o2cb add-node --ip 10.9.0.2 " + rig.Name + " beta && o2cb_ctl online " + rig.Name)
	return g, c
}

// want runs a script, and checks whether it succeeds and what it prints.
func (g guest) want(script string, succeeds bool, text string) {
	g.t.Helper()
	if r := g.Shell(script); (r.Status == 0) != succeeds || !strings.Contains(r.Stdout+r.Stderr, text) {
		g.t.Fatalf("%s: %+v\nwant success %t and %q", script, r, succeeds, text)
	}
}

// install sets up the agent and the mock of an example. All outlets are on. The mock also has one for another machine.
func (g guest) install(e example) (plugs []string) {
	g.t.Helper()
	m, found := mocks[e.values["agent"]]
	if !found {
		g.t.Fatalf("there is no mock for %s", e.values["agent"])
	}
	address := e.values["ip"]
	if net.ParseIP(address) == nil {
		address = "192.0.2.1"
		g.MustShell("echo " + address + " " + e.values["ip"] + " >>/etc/hosts")
	}
	plugs = strings.Split(cmp.Or(e.values["plug"], "1"), ",")
	g.MustShell(fmt.Sprintf("ip address add %s/32 dev lo && mkdir %s && cd %[2]s && echo on | tee 9 %s", address, outlets, strings.Join(plugs, " ")))
	device.InstallAgent(g.Node, e.values["agent"])
	m.start(g.Node, e)
	return plugs
}

func (g guest) wantOutlets(state string, plugs ...string) {
	g.t.Helper()
	for _, plug := range plugs {
		if got := strings.TrimSpace(string(g.Pull(outlets + plug))); got != state {
			g.t.Fatalf("outlet %s is %q, want %s", plug, got, state)
		}
	}
}

// patient is added to each file. The agents' own timeouts are too short for a guest on a busy host.
const patient = "login_timeout=60\nshell_timeout=60\n"

func (g guest) write(text string) { g.WriteFile(file, []byte(text+patient), 0o600) }

const test = "o2cb_ctl fence --test beta"

func TestExamples(t *testing.T) {
	for _, page := range []string{"docs/man/o2cb-fence.5.md", "docs/fencing.md"} {
		for _, e := range examplesOf(t, page) {
			if e.values["agent"] == "fence_aws" {
				continue
			}
			t.Run(e.values["agent"], func(t *testing.T) {
				t.Parallel()
				g, _ := startGuest(t)
				// fence --on waits for the dead time. No heartbeat runs here, so the shortest one is safe.
				g.MustShell("echo 3 >/sys/kernel/config/cluster/" + rig.Name + "/heartbeat/dead_threshold")
				if e.values["agent"] == "fence_ipmilan" {
					e.text += "cipher=3\n" // otherwise ipmitool asks for the ciphers, and waits long for the simulator's answer
				}
				plugs := g.install(e)
				g.write(e.text)
				if mocks[e.values["agent"]].https {
					g.want(test, false, "install it, or add the line ssl_insecure=1")
					g.write(e.text + "ssl_insecure=1\n")
					g.want(test, true, "it is on")
					g.write(e.text)
					g.MustShell("mkdir -p /etc/ssl/certs && cat " + certificate + " >>/etc/ssl/certs/ca-certificates.crt")
				}
				g.want(test, true, "it is on")
				g.wantOutlets("on", plugs...)
				g.want("o2cb_ctl fence --yes beta", true, "reports that beta is off")
				g.wantOutlets("off", plugs...)
				g.wantOutlets("on", "9")
				g.want("o2cb_ctl fence --on beta", true, "waiting") // only if the agent's status is "off"
				g.wantOutlets("on", plugs...)
				if len(plugs) > 1 {
					g.MustShell("echo off >" + outlets + plugs[0])
					g.want(test, true, "it is on")
					g.want("o2cb_ctl fence --yes beta", true, "reports that beta is off")
					g.wantOutlets("off", plugs...)
				}
			})
		}
	}
}

// TestAdvice makes mistakes in the Proxmox example, and corrects each as its error says.
func TestAdvice(t *testing.T) {
	t.Parallel()
	g, _ := startGuest(t)
	e := examplesOf(t, "docs/fencing.md")[0]
	g.install(e)
	good := e.text + "ssl_insecure=1\n"

	g.write(good)
	g.MustRun("mv", file, file+".conf")
	g.want("o2cb_ctl fence --test", false, file+".conf is ignored")
	g.want(test, false, "rename it to node0 or beta")
	g.want("o2cb_ctl doctor || true", true, file+".conf is ignored")
	g.MustRun("mv", file+".conf", file)
	g.want("o2cb_ctl fence --test", true, "beta: fence_pve reports that it is on")

	for _, mistake := range []struct{ old, new, want string }{
		{"=" + password, "=" + password + " ; old", "line 4 includes text that looks like a comment"},
		{"=" + password, "=" + password + "\u200b", "line 4 includes an invisible character"},
		{"@pve", "@pve delay=5", "line 3 includes text that looks like a comment or a second parameter"},
		{"=" + e.values["plug"], "=«" + e.values["plug"] + "»", "a kind of quote"},
		{"=" + password, `="******"`, "line 4 includes the stars that crm prints"},
		{"=" + password, `="a\"b"`, "line 4 includes a backslash before a quote"},
		{"plug=", "pcmk_host_map=beta:", "name the machine with plug="},
	} {
		g.write(strings.Replace(good, mistake.old, mistake.new, 1))
		g.want(test, false, mistake.want)
	}
	g.write(good)
	g.want(test, true, "it is on")
}

// TestTargetWithoutFolder moves from fence_scsi to storage fencing, on a Linux target that cannot store keys yet.
func TestTargetWithoutFolder(t *testing.T) {
	t.Parallel()
	g, c := startGuest(t, lab.Disk("data", "256M"))
	const advice = "o2cb_ctl configure --storage-fencing"
	for _, agent := range []string{"external/sbd", "fence_sbd", "fence_mpath", "fence_scsi"} {
		g.write("agent=" + agent + "\n")
		g.want(test, false, "remove the file, and type on every node: "+advice)
	}
	g.MustShell(`set -e
		modprobe -a target_core_mod target_core_iblock tcm_loop sd_mod
		cd /sys/kernel/config/target; mkdir -p /etc/target; rm -rf /etc/target/pr; echo /etc/target >dbroot
		disk=$PWD/core/iblock_0/disk; port=loopback/naa.6001405000000001/tpgt_1; mkdir -p $disk $port/lun/lun_0
		echo udev_path=` + c.Disk(0) + ` >$disk/control; echo 1 >$disk/enable; echo 11111111-2222-3333-4444-555555555555 >$disk/wwn/vpd_unit_serial
		echo naa.6001405000000002 >$port/nexus; ln -s $disk $port/lun/lun_0/disk
		until dd if=/dev/sda of=/dev/null count=1 2>/dev/null; do sleep 0.1; done
		mkfs.ocfs2 -q -x -N 2 --cluster-stack=o2cb --cluster-name=` + rig.Name + ` /dev/sda
		rm ` + file + `; ` + advice + `
		o2cb_ctl heartbeat start /dev/sda || true`)
	const explain = "o2cb_ctl fence; o2cb_ctl doctor"
	rig.Await(t, g.Node, "doctor names the folder", "o2cb_ctl doctor | grep 'create the folder pr.*/etc/target/pr'", explain)
	g.MustRun("mkdir", "/etc/target/pr")
	rig.Await(t, g.Node, "the node has a key", "o2cb_ctl fence | grep -E '^sda +(waiting|protected) +node0'", explain)
}
