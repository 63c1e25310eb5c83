// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestNeedsOfGuests gives a guest each thing that a host can lack, or that a failover would lose. It follows the fix of
// clinit check, whose words the scripts get as $1.
func TestNeedsOfGuests(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		h := virt.StartUEFI(t, release, 1)
		alpha := h.Node(0)
		g := h.NewGuest(t, "vm1")
		alpha.WriteFile("/etc/cltab", []byte(":::guest:vm1=/etc/vm1.xml\n"), 0o644)
		const (
			prelude = "set -e; cd /root; xml=/etc/vm1.xml tpms=/var/lib/libvirt/swtpm\n"
			secret  = "11111111-2222-4333-8444-555555555555"
			tpm     = "<tpm model='tpm-tis'><backend type='emulator' version='2.0' persistent_state='yes'/></tpm>"
			start   = "virsh create $xml; until ls /srv/data/.o2cb-guests/*/firmware; do sleep 0.2; done; "
			forget  = "rm /srv/data/.o2cb-guests/*/firmware*; "
			typed   = `eval "$1"`
		)
		disk := func(source string) string {
			return "<disk type='file'><source " + source + "/><target dev='hdb'/></disk>"
		}
		for _, c := range []struct{ device, provoke, fix, follow string }{
			{"<emulator>/usr/bin/kvm2</emulator>", "", "install the package that", "ln -s qemu-system-x86_64 /usr/bin/kvm2"},
			{"<disk device='cdrom'><source file='/root/a.iso'/></disk>", "", "provide it", "touch a.iso"},
			{"", `sed -i "s/<os>/<os firmware='efi'>/" $xml; mv /usr/share/qemu/firmware .`, "install the package ovmf", "mv firmware /usr/share/qemu"},
			{"", "mv /usr/bin/virsh .", "install the packages of libvirt", "mv virsh /usr/bin"},
			{tpm, "mv /usr/bin/swtpm_setup .", "install the packages swtpm", "mv swtpm_setup /usr/bin"},
			{"<interface type='network'><source network='lan'/></interface>", "", `define it .* type: (.*) \[`,
				`echo "<network><name>lan</name><forward mode='bridge'/><bridge name='br0'/></network>" >n; virsh net-define n; ` + typed},
			{"<disk type='volume' device='cdrom'><source pool='images' volume='a.iso'/></disk>", "", `define it .* type: (.*) \[`,
				"virsh pool-define-as images dir --target /srv/data; " + typed},
			{"<interface type='bridge'><source bridge='br0'/></interface>", "", "create it as on", "ip link add br0 type bridge"},
			{"<interface type='bridge'><source bridge='br0'/><filterref filter='own'/></interface>", "", `define it .* with (.*) \[`, `echo "<filter name='own'/>" >f; $1 f`},
			{"<tpm><backend type='emulator'><encryption secret='" + secret + "'/></backend></tpm>", "", `define it .* with (.*) and`,
				`echo "<secret ephemeral='yes'><uuid>` + secret + `</uuid></secret>" >s; $1 s`},
			{"<serial type='file'><source path='/root/logs/a'/></serial>", "", "create this folder", "mkdir logs"},
			{"<serial type='dev'><source path='/dev/ttyUSB0'/></serial>", "", "connect the device", "sed -i s/ttyUSB0/null/ $xml"},
			{"<hostdev type='pci'><source><address bus='0x7f'/></source></hostdev>", "", "install the device", "sed -i /hostdev/d $xml"},
			{"<hostdev type='mdev'><source><address uuid='" + secret + "'/></source></hostdev>", "", "create it with mdevctl", "sed -i /hostdev/d $xml"},
			{"<hostdev type='usb'><source><vendor id='0x1'/><product id='0x2'/></source></hostdev>", "", `connect it, or add (\S+)`, `sed -i "s/<source>/<source $1>/" $xml`},
			{disk("file='/root/b.raw'"), "touch b.raw", "stop the guest, move it", "mv b.raw /srv/data; sed -i s,/root/b,/srv/data/b, $xml"},
			{tpm, start + "virsh destroy vm1; " + forget, "if vm1 last ran on this host", start + "virsh destroy vm1"},
			{tpm, forget + "mv $tpms /srv/data; ln -s /srv/data/swtpm $tpms; " + start + "virsh destroy vm1", "stop the guest, remove the link",
				"rm $tpms; cp -a /srv/data/swtpm $tpms; virsh create $xml; virsh destroy vm1; test $(grep -c 'Successfully authored TPM' /var/log/swtpm/libvirt/qemu/vm1-swtpm.log) = 1"},
			{tpm, start + "o2cb_ctl libvirt disable; " + forget + "touch -d -1min $tpms/*/*/*", `make sure .* type: (.*) \[`,
				typed + "; until ls /srv/data/.o2cb-guests/*/firmware; do sleep 0.2; done"},
		} {
			alpha.MustShell(prelude + `sed "s|</devices>|` + c.device + `\n&|" ` + g.XML + " >$xml\n" + c.provoke)
			out := alpha.Run("clinit", "check").Stdout
			words := regexp.MustCompile("fix: " + c.fix).FindStringSubmatch(out)
			if words == nil {
				t.Fatalf("%s: no fix %q in: %s", c.device, c.fix, out)
			}
			alpha.MustRun("sh", append([]string{"-c", prelude + c.follow}, words...)...)
			if out := alpha.Run("clinit", "check").Stdout; !strings.Contains(out, "/etc/cltab: ok") || strings.Contains(out, "fix: ") {
				t.Fatalf("after %s: %s", words[0], out)
			}
		}
	})
}

// TestPoolsAndVerdict starts and migrates a guest whose volume is newer than both hosts' lists of its pool.
func TestPoolsAndVerdict(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		h := virt.Start(t, release, 2)
		alpha, beta := h.Node(0), h.Node(1)
		explainFailure(t, h.Nodes())
		// A daemon that exits when it is idle would list the pool again at its next start.
		booted.Together(t, h.Nodes(), `set -e; echo LIBVIRTD_ARGS= >/etc/default/libvirtd; systemctl restart libvirtd
			mkdir -p /srv/data/pool; virsh pool-create-as images dir --target /srv/data/pool`)
		p := h.NewGuest(t, "vm2", "disk type='file'", "disk type='volume'", "file='/srv/data/vm2.qcow2'", "pool='images' volume='vm2.qcow2'")
		alpha.MustShell("mv " + p.Image + " /srv/data/pool")
		booted.Together(t, h.Nodes(), "cp "+p.XML+` /etc; printf ':::guest:vm2=/etc/vm2.xml\n:::prefer:vm2=alpha\n' >/etc/cltab; systemctl enable --now clinit`)
		p.AwaitWrites(t, alpha)
		booted.Await(t, alpha, "grep -q 'vm2 run DONE' /run/clinit/clstat")
		typeClinit(t, alpha, "--wait move vm2 beta", 0, "")
		p.AwaitWrites(t, beta)
		p.WantBoots(t, 1)

		// The verdict has what a standby lacks, and what a failover would lose.
		alpha.MustShell(`sed -i "s|</devices>|<interface type='bridge'><source bridge='br9'/></interface><filesystem><source dir='/root'/></filesystem>&|" /etc/vm2.xml; systemctl restart clinit`)
		booted.Await(t, beta, "o2cb_ctl status | grep 'the interface br9 is missing on alpha'")
		booted.Await(t, alpha, "o2cb_ctl status | grep 'vm2 writes to /root,'")
		t.Log(alpha.Run("o2cb_ctl", "status").Stdout, beta.Run("o2cb_ctl", "status").Stdout)
	})
}
