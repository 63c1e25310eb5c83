// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	networkRoot    = "bookworm-systemd-network"
	prepareNetwork = rig.FewGenerators + `
		cd /etc/systemd/system; rm dbus.socket dbus.service systemd-networkd.service
		systemctl -q disable firewalld NetworkManager NetworkManager-wait-online
		printf '[keyfile]\nunmanaged-devices=*,except:interface-name:lan*\n[device]\nmanaged=1\n[main]\ndns=none\nno-auto-default=*\nhostname-mode=none\n' \
			>/etc/NetworkManager/conf.d/lab.conf`

	// The switch is a network namespace. lan1 and lan2 have addresses. lan3 and the bridge lan4 have neither an address nor a carrier.
	connectSwitch = `set -e; ip netns add switch
		for i in 1 2 3; do ip link add lan$i up type veth peer name port$i netns switch; done
		ip link add lan4 up type bridge; ip link add unused master lan4 type veth
		systemctl start NetworkManager
		nmcli connection add type ethernet ifname lan3 ipv4.method disabled
		for i in 1 2; do
			ip -n switch address add 10.8.$i.254/24 dev port$i; ip -n switch link set port$i up
			nmcli connection add type ethernet ifname lan$i con-name lan$i ip4 10.8.$i.1/24 gw4 10.8.$i.254 ip6 2001:db8:$i::1/64
			nmcli connection up lan$i
		done`
	switchOff = "ip -n switch link set port1 down && ip -n switch link set port2 down"
	switchOn  = "ip -n switch link set port1 up && ip -n switch link set port2 up"

	outageTable = `:::service:named
named:server::respawn:echo >>/run/named; exec sleep infinity
:::address:named=10.8.1.80/24@lan1
:::address:named=2001:db8:1::80/64@lan1
:::check:named=--interval=1s --timeout=3s --start-period=5s http://10.8.1.80/
:::service:routed
routed:server::respawn:exec sleep infinity
:::address:routed=10.8.2.80
:::check:routed=--interval=1s --timeout=3s http://10.8.2.80/
:::local:local
:::boot:local=run
local:server:run,:respawn:exec sleep infinity
:::address:local=10.8.1.81/24@lan1
:::check:local=http://10.8.1.81/
:::service:unchecked
unchecked:server::respawn:exec sleep infinity
:::address:unchecked=10.8.2.81
:::local:unplugged
unplugged:server:run,:respawn:exec sleep infinity
:::address:unplugged=10.8.3.80/24@lan3
:::address:unplugged=10.8.4.80/24@lan4
`
	nodeConfigured = `for i in 1 2; do ip -4 -o address show lan$i | head -n 1 | grep -F 10.8.$i.1/ && ip route | grep "default via 10.8.$i.254" || exit; done`
	servicesAnswer = `for a in 1.80 1.81 2.80 2.81; do ip netns exec switch curl -sfm 3 -o /dev/null http://10.8.$a/ || exit; done
		ip address show lan1 | grep 2001:db8:1::80 &&
		test $(clstat | grep -cE '^(named|routed|local|unchecked) .*DONE') = 4`
)

// TestSwitchOutage: with the real NetworkManager, a node has its own address and routes after an outage, and its services
// return without a command. It also follows the advice of cltab(5).
func TestSwitchOutage(t *testing.T) {
	rig.Soak(t)
	c := booted.Machines(t, networkRoot, 1, prepareNetwork, lab.Names("alpha"), lab.Disk("data", "256M"))
	n := c.Node(0)
	booted.Install(t, c.Nodes())
	booted.Init(t, c.Nodes(), c.Disk(0))
	n.MustShell(connectSwitch)
	n.WriteFile("/etc/cltab", []byte(outageTable), 0o644)
	n.MustShell("systemctl restart clinit")
	await := func(script string) {
		t.Helper()
		r := n.Shell("timeout 120 sh -c " + shellword.Quote("until ("+script+") >/dev/null; do sleep 1; done"))
		if r.Status != 0 {
			t.Fatalf("%s\n%s%s", script, r.Stderr, n.Shell("clstat --why; nmcli device; ip -br address; ip route; networkctl; journalctl -u clinit -u systemd-networkd -n 50").Stdout)
		}
	}
	await(servicesAnswer)
	n.MustShell("clinit --wait unplugged run && ip address show lan3 | grep 10.8.3.80 && ip address show lan4 | grep 10.8.4.80")

	outage := func(during string) {
		t.Helper()
		t.Log(n.MustShell(switchOff + " && " + during + " && { clstat; ip -br address; } && " + switchOn).Stdout)
		began := time.Now()
		await(nodeConfigured)
		await(servicesAnswer)
		t.Logf("after %q, all services answer within %v", during, time.Since(began).Round(time.Second))
	}
	// The retries reach their longest pause. For a while, NetworkManager does not answer.
	outage("sleep 60 && systemctl kill -s STOP NetworkManager && sleep 45 && systemctl kill -s CONT NetworkManager && sleep 30")

	const withoutRestart = ": >/run/named && sleep 25 && test ! -s /run/named && ip address show lan1 | grep 10.8.1.80"
	n.MustShell(`printf '[main]\nignore-carrier=*\n' >/etc/NetworkManager/conf.d/server.conf && systemctl restart NetworkManager && nm-online -s`)
	await(servicesAnswer)
	outage(withoutRestart)

	n.MustShell(`set -e; systemctl stop NetworkManager
		for i in 1 2; do
			ip link set lan$i down; ip address flush lan$i
			printf "[Match]\nName=lan$i\n[Network]\nAddress=10.8.$i.1/24\nGateway=10.8.$i.254\nIPv6AcceptRA=no\nIgnoreCarrierLoss=yes\n" >/etc/systemd/network/lan$i.network
		done
		systemctl start systemd-networkd`)
	await("test $(networkctl | grep -c 'lan[12] .* configured') = 2")
	await(servicesAnswer)
	outage(withoutRestart)
}

// TestFirewalld types the guides' commands for firewalld, and follows the warning of clinit add. User Mode Linux lacks the tables.
func TestFirewalld(t *testing.T) {
	rig.Soak(t)
	c := booted.Machines(t, networkRoot, 2, prepareNetwork, lab.Names("alpha", "beta"), lab.Disk("data", "256M"), lab.QEMU())
	follow := func(page string) string {
		text, err := os.ReadFile(repo.Path("docs/" + page + ".md"))
		lines := regexp.MustCompile(`(?m)^    (rule=|firewall-cmd ).*`).FindAllString(string(text), -1)
		if len(lines) == 0 {
			t.Fatalf("%s has no command for firewalld: %v", page, err)
		}
		return "set -e\n" + strings.ReplaceAll(strings.Join(lines, "\n"), "192.0.2.", "10.9.0.")
	}
	booted.Install(t, c.Nodes())
	booted.Together(t, c.Nodes(), "systemctl start firewalld; until firewall-cmd --state; do systemctl is-active firewalld || exit; done\n"+follow("guide"))
	booted.Init(t, c.Nodes(), c.Disk(0))
	const add = "clinit add site --yes --unit nginx --address 10.9.0.80 --check http://10.9.0.80/ 2>&1 ||" +
		" { journalctl -u clinit | head -n 200; ssh beta 'top -bn 1 | head -n 20; journalctl -u clinit | head -n 200'; exit 1; }"
	output := strings.Join(strings.Fields(c.Node(0).MustShell(add).Stdout), " ")
	advice := regexp.MustCompile(`firewall-cmd .*/tcp`).FindString(output)
	if advice == "" {
		t.Fatalf("no warning of the closed port: %s", output)
	}
	booted.Together(t, c.Nodes(), advice)
	booted.Together(t, c.Nodes(), "curl -sf http://10.9.0.80/")
	if output := c.Node(0).MustShell(add).Stdout; strings.Contains(output, "firewall") {
		t.Errorf("a warning of an open port: %s", output)
	}
	for _, page := range []string{"web-server", "postgresql", "services", "hanfs", "clnbd", "virtual-machines"} {
		c.Node(0).MustShell(follow(page))
	}
}
