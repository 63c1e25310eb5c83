// SPDX-License-Identifier: Apache-2.0

package ubuntu

import (
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// defaults makes a Debian like Ubuntu before its first boot.
const defaults = `cd /etc/systemd/system
rm dbus.socket dbus.service systemd-logind.service systemd-user-sessions.service systemd-networkd.service
systemctl -q disable nfs-server nginx
systemctl -q enable systemd-networkd
rm /etc/apt/apt.conf.d/99needrestart
cat >/etc/netplan/50-lab.yaml <<END
network:
  version: 2
  ethernets:
    vec0:
      addresses: [$(getent hosts $HOSTNAME | cut -d ' ' -f 1)/24]
      accept-ra: false
      link-local: []
END
chmod 600 /etc/netplan/*
sed -i "s/^.*\t$HOSTNAME\$/127.0.1.1\t$HOSTNAME/" /etc/hosts

useradd -m -s /bin/bash -G sudo ann
echo ann:secret | chpasswd
echo 'PermitRootLogin no' >/etc/ssh/sshd_config.d/root.conf
ln -sf sudo-rs /usr/bin/sudo
for program in /usr/lib/cargo/bin/coreutils/*; do
	case ${program##*/} in
	hostname | kill | more) ;;
	*) [ ! -e /usr/bin/${program##*/} ] || ln -sf $program /usr/bin/ ;;
	esac
done
` + lsblkProfile

// lsblkProfile stands in for the profile of AppArmor 5. Like that one, it has no rule for the network.
const lsblkProfile = `find /etc/apparmor.d -maxdepth 1 -type f -delete
cat >/etc/apparmor.d/lsblk <<END
abi <abi/$(ls /etc/apparmor.d/abi | grep -x '[34].0' | tail -n 1)>,
include <tunables/global>
profile lsblk /usr/bin/lsblk {
  include <abstractions/base>
  file,
  include if exists <local/lsblk>
}
END
`

const install = "dpkg -i /root/o2cb_*.deb >/dev/null\n"

// The addresses of the services.
const (
	siteAddress = "10.9.0.80"
	nfsAddress  = "10.9.0.81"
)

// site is some machines on which the user ann may use sudo with a password, and reaches the others over ssh.
type site struct {
	*lab.Cluster
	t           *testing.T
	alpha, beta *lab.Node
}

// newSite boots alpha, beta and, with a count of 3, gamma. prepare runs on each before its first boot.
func newSite(t *testing.T, count int, prepare string) *site {
	names := []string{"alpha", "beta", "gamma"}[:count]
	c := booted.Machines(t, "trixie-systemd-ubuntu", count, defaults+prepare,
		lab.Names(names...), lab.Disk("data", "256M"), lab.Memory("768M"), lab.AppArmor())
	booted.Trust(t, c.Nodes())
	// Without BatchMode, root's ssh would ask for a password that does not exist.
	booted.Together(t, c.Nodes(), `cp -a /root/.ssh /home/ann/ && chown -R ann: /home/ann/.ssh &&
		rm /root/.ssh/id_* && echo 'BatchMode yes' >>/root/.ssh/config && sync`)
	return &site{Cluster: c, t: t, alpha: c.Node(0), beta: c.Node(1)}
}

// typeAtTerminal runs /tmp/command as ann, and answers each question of sudo. The terminal is new, so sudo remembers nothing.
const typeAtTerminal = `rm -rf /tmp/status /run/sudo-rs/ts; : >/tmp/shown
{
	answered=0
	until [ -e /tmp/status ]; do
		if [ "$(grep -c -e 'Password of sudo' -e 'authenticate. Password' /tmp/shown)" -gt $answered ]; then
			sleep 0.5 # the program discards what was typed before it has switched the echo off
			echo secret
			answered=$((answered + 1))
		fi
		sleep 0.1
	done
} | {
	timeout 600 script -qefc 'chown ann $(tty); setpriv --reuid ann --regid ann --init-groups --reset-env sh /tmp/command' /tmp/shown
	echo $? >/tmp/status
}
exit "$(cat /tmp/status)"`

// asAnn types a command, and checks its status and that its output matches the patterns.
func (s *site) asAnn(n *lab.Node, command string, status int, patterns ...string) string {
	s.t.Helper()
	n.WriteFile("/tmp/command", []byte("cd; PATH=$PATH:/usr/sbin\n"+command+"\n"), 0o644)
	r := n.Run("bash", "-c", typeAtTerminal)
	out := strings.ReplaceAll(r.Stdout+r.Stderr, "\r", "")
	s.t.Logf("ann@%s$ %s\n%s", n.Name(), command, out)
	if r.Status != status {
		s.t.Fatalf("its status is %d, want %d", r.Status, status)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			s.t.Errorf("its output lacks %s", pattern)
		}
	}
	if strings.Count(out, "Password of sudo") > 1 {
		s.t.Error("it has asked for the password again")
	}
	return out
}

// run runs a script as root, which has to succeed.
func (s *site) run(n *lab.Node, script string) string {
	s.t.Helper()
	r := n.Run("bash", "-ec", "exec 2>&1\n"+script)
	if r.Status != 0 {
		s.t.Fatalf("%s: %s: status %d: %s\n%s", n.Name(), script, r.Status, r.Stdout,
			n.Shell("o2cb_ctl status; journalctl --no-pager -b -n 60").Stdout)
	}
	return r.Stdout
}

// init makes a cluster of alpha and beta.
func (s *site) init(patterns ...string) {
	s.t.Helper()
	s.asAnn(s.alpha, "o2cb_ctl init web alpha beta --yes --disk "+s.Disk(0)+" --erase "+s.Disk(0), 0, patterns...)
}

// mountForNFS gives the volume the options that docs/hanfs.md asks for.
func (s *site) mountForNFS() {
	s.t.Helper()
	booted.Together(s.t, s.Nodes()[:2], `sed -i -E 's|(/srv/data\s+ocfs2\s+\S+)|\1,sync,commit=1|' /etc/fstab &&
		systemctl daemon-reload && mount -o remount,sync,commit=1 /srv/data`)
}

// addServices adds the README's web server and the NFS server of docs/hanfs.md. Both run on alpha.
func (s *site) addServices() {
	s.t.Helper()
	s.mountForNFS()
	s.run(s.alpha, `mkdir -m 777 /srv/data/home
		o2cb_ctl hanfs sample --address `+nfsAddress+` --export '/srv/data/home 10.9.0.0/24(rw,fsid=0)' >/etc/hanfs/nfs.conf`)
	s.asAnn(s.alpha, "clinit add site --yes --unit nginx --prefer alpha --address "+siteAddress+" --check http://"+siteAddress+"/", 0)
	s.asAnn(s.alpha, "clinit add nfs --yes --nfs --prefer alpha,beta", 0)
	s.run(s.alpha, "clinit --wait move site alpha; clinit --wait move nfs alpha")
	booted.Await(s.t, s.alpha, healthy)
}

const healthy = "o2cb_ctl status | head -n 1 | grep -qx healthy"

// has returns a script that tests for an address.
func has(address string) string { return "ip -o address | grep -qF ' " + address + "/'" }

func remove(address string) string { return "ip address del " + address + "/24 dev vec0" }
