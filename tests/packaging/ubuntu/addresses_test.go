// SPDX-License-Identifier: Apache-2.0

package ubuntu

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// recordAddresses starts a record of the changes of a node's addresses.
func (s *site) recordAddresses(n *lab.Node) {
	s.t.Helper()
	s.run(n, `systemctl stop record 2>/dev/null || true
		rm -f /tmp/addresses
		systemd-run -q --collect --unit record sh -c 'exec ip -ts -o monitor address >/tmp/addresses'
		until grep -qs 127.0.0.9 /tmp/addresses; do ip address add 127.0.0.9 dev lo; ip address del 127.0.0.9/32 dev lo; sleep 0.1; done`)
}

// change is the arrival or the removal of an address.
type change struct {
	at      time.Time
	removed bool
}

// changes returns what recordAddresses has seen of an address.
func (s *site) changes(n *lab.Node, address string) (all []change) {
	s.t.Helper()
	line := regexp.MustCompile(`(?m)^\[(\S+)\] (Deleted )?.* inet ` + regexp.QuoteMeta(address) + "/")
	for _, match := range line.FindAllStringSubmatch(string(n.Pull("/tmp/addresses")), -1) {
		at, err := time.Parse("2006-01-02T15:04:05.999999", match[1])
		if err != nil {
			s.t.Fatal(err)
		}
		all = append(all, change{at: at, removed: match[2] != ""})
	}
	return all
}

// servers prints the process numbers of nginx and of the NFS daemons, and fails if one is missing.
const servers = "cat /run/nginx.pid && pgrep -x nfsdcld && pgrep -x rpc.mountd"

// keepsAddresses runs a command on alpha that removes the addresses of both services. They must return, without a restart or a move.
func (s *site) keepsAddresses(command string) {
	s.t.Helper()
	before := s.run(s.alpha, servers)
	s.recordAddresses(s.alpha)
	s.run(s.alpha, command)
	for _, address := range []string{siteAddress, nfsAddress} {
		booted.Await(s.t, s.alpha, "grep -q 'Deleted.* "+address+"/' /tmp/addresses && "+has(address))
	}
	booted.Await(s.t, s.alpha, healthy)
	for _, address := range []string{siteAddress, nfsAddress} {
		all := s.changes(s.alpha, address)
		for i := 1; i < len(all); i++ {
			if !all[i-1].removed {
				continue
			}
			// The aim is two seconds. The limit allows for a busy host, and is below the period of the surveys.
			gap := all[i].at.Sub(all[i-1].at)
			s.t.Logf("%s: %s was away for %v", command, address, gap.Round(10*time.Millisecond))
			if gap > 8*time.Second {
				s.t.Error("that is too long")
			}
		}
	}
	if after := s.run(s.alpha, servers); after != before {
		s.t.Errorf("%s has restarted a server: %q, and before %q", command, after, before)
	}
}

// writer keeps a lock, and appends synced lines until /tmp/enough exists.
const writer = `
import fcntl, os, time
with open("/mnt/file", "a") as f:
    fcntl.lockf(f, fcntl.LOCK_EX)
    count = longest = 0
    while not os.path.exists("/tmp/enough"):
        began = time.monotonic()
        print(count, file=f, flush=True)
        os.fsync(f.fileno())
        count, longest = count + 1, max(longest, time.monotonic() - began)
        time.sleep(0.05)
print(count, "lines; the longest write took", round(longest, 1), "s")
`

// TestUpgrades: an NFS client writes while the server's network is reconfigured. It sees no error, and keeps its lock.
func TestUpgrades(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, 3, install)
	s.init()
	s.addServices()
	client := s.Node(2)
	const mount = "mount -t nfs4 " + nfsAddress + ":/ /mnt"
	s.run(client, mount)
	s.run(s.beta, mount)
	writing := client.Start(lab.Command{Args: []string{"python3", "-c", writer}, Limit: booted.Patience})
	booted.Await(t, s.alpha, "test -s /srv/data/home/file")

	s.keepsAddresses("netplan apply")
	s.keepsAddresses(`sed -i 's|addresses: .|&192.0.2.99/24, |' /etc/netplan/50-lab.yaml; netplan apply`)
	s.keepsAddresses(`sed -i 's|192.0.2.99/24, ||' /etc/netplan/50-lab.yaml; netplan apply`)
	s.keepsAddresses("systemctl restart systemd-networkd")
	s.run(s.alpha, "size=$(stat -c %s /srv/data/home/file); until [ $(stat -c %s /srv/data/home/file) != $size ]; do sleep 0.2; done")
	const tryLock = `python3 -c 'import fcntl; fcntl.lockf(open("/mnt/file", "a"), fcntl.LOCK_EX | fcntl.LOCK_NB)'`
	if r := s.beta.Shell(tryLock); !strings.Contains(r.Stderr, "BlockingIOError") {
		t.Errorf("another client gets the lock: %+v", r)
	}
	s.run(client, "touch /tmp/enough")
	r := writing.Wait()
	t.Log(r.Stdout)
	if r.Status != 0 {
		t.Fatalf("the client has failed: %+v", r)
	}
	s.run(s.alpha, "seq 0 $(("+strings.Fields(r.Stdout)[0]+" - 1)) | cmp - /srv/data/home/file")
	s.run(s.beta, tryLock+"; umount /mnt")

	// What Ubuntu does after an update of the C library. It restarts clinit and nginx too.
	before := s.run(s.alpha, "pgrep -x nfsdcld")
	booted.Together(t, s.Nodes()[:2], `library=/usr/lib/x86_64-linux-gnu/libc.so.6
		cp -p $library $library.new && mv $library.new $library && needrestart -l -r a`)
	booted.Await(t, s.alpha, has(siteAddress)+" && "+has(nfsAddress)+" && "+healthy)
	if after := s.run(s.alpha, "pgrep -x nfsdcld"); after != before {
		t.Error("needrestart has restarted the NFS server")
	}

	// The advice of cltab(5).
	s.run(s.alpha, `sed -i 's/^      accept-ra/      critical: true\n&/' /etc/netplan/50-lab.yaml`)
	s.recordAddresses(s.alpha)
	s.run(s.alpha, "netplan apply; systemctl restart systemd-networkd; networkctl reconfigure vec0; /usr/lib/systemd/systemd-networkd-wait-online -i vec0")
	if all := append(s.changes(s.alpha, siteAddress), s.changes(s.alpha, nfsAddress)...); len(all) > 0 {
		t.Errorf("with critical: true the addresses change: %v", all)
	}
}

// TestAddressStaysAway has the cases in which nothing may add an address.
func TestAddressStaysAway(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, 2, install)
	s.init()
	s.addServices()
	before := s.run(s.alpha, servers)
	logged := func(text string) string { return "journalctl -b -o cat | grep -qF '" + text + "'" }
	// The time covers a periodic survey and a check of the monitor.
	staysAway := func(address string) string {
		return "for i in $(seq 24); do if " + has(address) + "; then exit 1; fi; sleep 0.5; done"
	}

	t.Log("a freeze, also without the daemon")
	s.run(s.alpha, "clinit freeze --all; netplan apply")
	booted.Await(t, s.alpha, logged("its group is frozen"))
	for _, n := range s.Nodes() {
		booted.Await(t, n, "o2cb_ctl status | grep -q '"+nfsAddress+" has vanished'")
	}
	s.run(s.alpha, staysAway(siteAddress)+"; systemctl stop clinit; "+staysAway(nfsAddress)+"; systemctl start clinit")
	booted.Await(t, s.alpha, "clinit thaw --all")
	booted.Await(t, s.alpha, has(siteAddress)+" && "+has(nfsAddress)+" && "+healthy)

	t.Log("maintenance")
	s.run(s.alpha, "touch /run/hanfs/nfs/maintenance; "+remove(nfsAddress)+"; "+staysAway(nfsAddress)+"; rm /run/hanfs/nfs/maintenance")
	booted.Await(t, s.alpha, has(nfsAddress))

	t.Log("the node's own address returns late, as with DHCP")
	s.run(s.alpha, "ip address flush dev vec0; sleep 5; ip address add "+s.alpha.Addr()+"/24 dev vec0")
	booted.Await(t, s.alpha, has(siteAddress)+" && "+has(nfsAddress)+" && "+healthy)
	if after := s.run(s.alpha, servers); after != before {
		t.Errorf("a server was restarted: %q, and before %q", after, before)
	}

	t.Log("another machine has taken the address")
	s.run(s.beta, "ip address add "+nfsAddress+"/24 dev vec0")
	s.recordAddresses(s.alpha)
	s.run(s.alpha, remove(nfsAddress))
	booted.Await(t, s.alpha, logged("cannot be added again: "+nfsAddress+" answers on vec0"))
	booted.Await(t, s.beta, "hanfs status nfs")
	if all := s.changes(s.alpha, nfsAddress); len(all) != 1 {
		t.Errorf("alpha has added the address again: %v", all)
	}
}

// TestLinkDown: neither service adds its address to a link without a carrier. Both do when it has returned.
func TestLinkDown(t *testing.T) {
	rig.Soak(t)
	// The lab's own interface cannot lose its carrier, so the services use one end of a veth pair.
	s := newSite(t, 2, install)
	s.init()
	booted.Together(t, s.Nodes(), "ip link add lan type veth peer name switch && ip link set lan up && ip link set switch up")
	s.mountForNFS()
	s.run(s.alpha, `mkdir /srv/data/home
		o2cb_ctl hanfs sample --address 192.0.2.81/24@lan --export '/srv/data/home 192.0.2.0/24(ro,fsid=0)' >/etc/hanfs/nfs.conf`)
	s.asAnn(s.alpha, "clinit add site --yes --unit nginx --only alpha --address 192.0.2.80/24@lan", 0)
	s.asAnn(s.alpha, "clinit add nfs --yes --nfs --only alpha", 0)
	before := s.run(s.alpha, servers)
	s.run(s.alpha, `ip link set switch down
		until ip link show lan | grep -q NO-CARRIER; do sleep 0.1; done
		ip -4 address flush dev lan
		for i in $(seq 24); do test -z "$(ip -4 -o address show lan)"; sleep 0.5; done
		ip link set switch up`)
	booted.Await(t, s.alpha, has("192.0.2.80")+" && "+has("192.0.2.81"))
	if after := s.run(s.alpha, servers); after != before {
		t.Errorf("a server was restarted: %q, and before %q", after, before)
	}
}

// TestPersistentRemover: if a program keeps removing the addresses, both groups leave the node.
func TestPersistentRemover(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, 2, install)
	s.init()
	s.addServices()
	began := time.Now()
	s.run(s.alpha, "systemd-run -q sh -c 'while sleep 3; do "+remove(siteAddress)+"; "+remove(nfsAddress)+"; done'")
	booted.Await(t, s.beta, has(siteAddress)+" && "+has(nfsAddress))
	t.Logf("both have moved after %v", time.Since(began).Round(time.Second))
	s.run(s.alpha, "journalctl -b -o cat | grep 'find the program that keeps removing it'")
}

// TestRemovalDuringMove removes the addresses at various moments of twenty moves. No address may ever be on both nodes.
func TestRemovalDuringMove(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, 2, install)
	s.init()
	s.addServices()
	// Twenty removals in a few minutes would otherwise be a failure of site.
	s.run(s.alpha, "echo ':::restarts:site=50/1m' >>/etc/cltab")
	s.asAnn(s.alpha, "clbuild --yes", 0)
	s.recordAddresses(s.alpha)
	s.recordAddresses(s.beta)
	from, to := s.alpha, s.beta
	for round := range 20 {
		// A repair takes about a second. The move begins from 0.9 s after the removal to 0.5 s before it.
		lead := 0.9 - 0.075*float64(round)
		s.run(from, fmt.Sprintf(`{ sleep %.3f; %s || true; %s || true; } &
			sleep %.3f
			clinit --wait move site %s & site=$!
			clinit --wait move nfs %[5]s
			wait $site; wait`, max(-lead, 0), remove(siteAddress), remove(nfsAddress), max(lead, 0), to.Name()))
		s.run(to, has(siteAddress)+" && "+has(nfsAddress)+" || exit 1")
		s.run(from, "if "+has(siteAddress)+" || "+has(nfsAddress)+"; then exit 1; fi")
		from, to = to, from
	}
	for _, address := range []string{siteAddress, nfsAddress} {
		onAlpha, onBeta := s.changes(s.alpha, address), s.changes(s.beta, address)
		t.Logf("%s: %d changes on alpha, %d on beta", address, len(onAlpha), len(onBeta))
		alphaHas, betaHas := true, false
		for len(onAlpha)+len(onBeta) > 0 { // both nodes have the clock of the host
			var c change
			if len(onBeta) == 0 || len(onAlpha) > 0 && onAlpha[0].at.Before(onBeta[0].at) {
				c, onAlpha = onAlpha[0], onAlpha[1:]
				alphaHas = !c.removed
			} else {
				c, onBeta = onBeta[0], onBeta[1:]
				betaHas = !c.removed
			}
			if alphaHas && betaHas {
				t.Errorf("both nodes have %s at %v", address, c.at)
			}
		}
	}
	booted.Await(t, s.alpha, healthy)
}

// TestIPaddr2: the address of that agent returns only with a restart of its group, as cltab(5) says.
func TestIPaddr2(t *testing.T) {
	rig.Soak(t)
	agents, err := exec.CommandContext(t.Context(), "tar", "-C", repo.Path(".cache/agents"), "-c", "usr/lib/ocf").Output()
	if err != nil {
		t.Fatalf("pack the resource agents: %v; type make packages", err)
	}
	s := newSite(t, 2, install)
	for _, n := range s.Nodes() {
		n.WriteFile("/root/agents.tar", agents, 0o644)
		s.run(n, "tar -C / -xf /root/agents.tar")
	}
	s.init()
	s.asAnn(s.alpha, "clinit add site --yes --prefer alpha --agent 'IPaddr2 ip="+siteAddress+" cidr_netmask=24' --unit nginx", 0)
	s.run(s.alpha, "clinit --wait move site alpha")
	before := strings.TrimSpace(s.run(s.alpha, "cat /run/nginx.pid"))
	began := time.Now()
	s.run(s.alpha, "netplan apply")
	booted.Await(t, s.alpha, has(siteAddress)+" && pid=$(cat /run/nginx.pid) && test $pid != "+before)
	t.Logf("the group was restarted after %v", time.Since(began).Round(time.Second))
}

// TestOwnAddressFirst: with DHCP, the node's own address returns some seconds after netplan has removed all of them.
// A service's address must not come before it, because it would become the source of new connections.
func TestOwnAddressFirst(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, 2, install)
	s.init()
	s.asAnn(s.alpha, "clinit add site --yes --unit nginx --prefer alpha --address "+siteAddress+"/24@vec0", 0)
	before := s.run(s.alpha, "cat /run/nginx.pid")
	s.run(s.alpha, "ip address flush dev vec0; sleep 3; ip address add "+s.alpha.Addr()+"/24 dev vec0")
	booted.Await(t, s.alpha, has(siteAddress))
	s.run(s.alpha, "ip route get "+s.beta.Addr()+" | grep 'src "+s.alpha.Addr()+" '")
	if after := s.run(s.alpha, "cat /run/nginx.pid"); after != before {
		t.Errorf("nginx was restarted: %q, and before %q", after, before)
	}
}
