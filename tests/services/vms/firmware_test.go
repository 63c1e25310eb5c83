// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// firmware is a line of tests/harness/virt/testdata/uefi.s.
type firmware struct{ key, resets, counter uint32 }

const uefiSerial = "/run/win11.serial"

// pressKey makes the guest write its variable, and returns a later line.
func pressKey(t *testing.T, n *lab.Node, last firmware) firmware {
	t.Helper()
	n.MustRun("virsh", "send-key", "win11", "KEY_A")
	booted.Await(t, n, fmt.Sprintf("grep -aq 'U .* .* %08x' %s", last.counter+1, uefiSerial))
	n.MustShell(": >" + uefiSerial)
	return firstFirmware(t, n)
}

// firstFirmware waits for the first line in the serial port's file.
func firstFirmware(t *testing.T, n *lab.Node) (f firmware) {
	t.Helper()
	const find = "grep -aEom1 'U( [0-9a-f]{8}){3}' " + uefiSerial
	rig.Await(t, n, "a line of the guest", find, "virsh domstate --reason win11; cat -v "+uefiSerial+"; tail /var/log/libvirt/qemu/win11.log; ls -l --full-time /var/lib/libvirt/qemu/nvram; date")
	line := n.Shell(find).Stdout
	if _, err := fmt.Sscanf(line, "U %x %x %x", &f.key, &f.resets, &f.counter); err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	t.Logf("%s: %s", n.Name(), line)
	return f
}

// TestFirmware creates a guest as the guide does for Windows 11. The guest itself reports its endorsement key, how often
// its TPM was reset, and a counter in a boot variable. They survive a stop, a migration and a power cut.
func TestFirmware(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		h := virt.StartUEFI(t, release, 2)
		alpha, beta := h.Node(0), h.Node(1)
		explainFailure(t, h.Nodes())
		booted.Together(t, h.Nodes(), "o2cb_ctl libvirt disable") // as for a guest that is older than our package
		shown, err := guide.Section(page, "Windows 11: TPM and UEFI")
		if err != nil || len(shown) != 1 {
			t.Fatalf("%s shows %q, want one command: %v", page, shown, err)
		}
		const xml = "/etc/libvirt/win11.xml"
		alpha.MustShell(strings.NewReplacer("size=64", "size=0.01", "--cdrom /srv/data/win11.iso", "--import", "--boot uefi", "--boot uefi,kernel="+virt.UEFIProgram+
			",firmware.feature0.name=secure-boot,firmware.feature0.enabled=no").Replace(shown[0]) + " --memory 128 --vcpus 1 --network none --graphics none" +
			" --controller usb,model=none --controller pci,model=pcie-root --noautoconsole --serial file,path=" + uefiSerial)
		definition := alpha.MustShell("virsh dumpxml --inactive win11").Stdout
		for _, n := range h.Nodes() {
			n.WriteFile(xml, []byte(definition), 0o600)
		}
		last := firstFirmware(t, alpha)
		if last.key < 0x1000 {
			t.Fatalf("the TPM answers with the error %#x", last.key)
		}
		// kept checks a later line against the last one.
		kept := func(after string, now firmware, boots, keys uint32) {
			t.Helper()
			if now.key != last.key || now.resets != last.resets+boots || now.counter != last.counter+boots+keys {
				t.Fatalf("after %s: %+v, and before: %+v", after, now, last)
			}
			last = now
		}

		// The hook comes too late, so only alpha has the state.
		alpha.MustRun("virsh", "destroy", "win11")
		booted.Together(t, h.Nodes(), "o2cb_ctl libvirt enable")
		typeClinit(t, alpha, "add win11 --guest "+xml, 1, "start it here once")
		alpha.MustShell(": >" + uefiSerial + "; virsh start win11")
		kept("a start by virsh", firstFirmware(t, alpha), 1, 0)
		alpha.MustRun("virsh", "undefine", "--keep-nvram", "win11") // libvirt now deletes the TPM when QEMU ends
		typeClinit(t, alpha, "add win11 --guest "+xml, 0, "")
		booted.Together(t, h.Nodes(), "sed -i 's/guest:win11=/&--stop-timeout=1s /' /etc/cltab && clinit && sync")

		kept("the adoption", pressKey(t, alpha, last), 0, 1)
		typeClinit(t, alpha, "--wait win11 stop", 0, "")
		alpha.MustShell("test -z \"$(ls /var/lib/libvirt/swtpm)\" && : >" + uefiSerial)
		typeClinit(t, alpha, "--wait move win11 alpha", 0, "")
		typeClinit(t, alpha, "--wait win11 run", 0, "")
		kept("a stop", firstFirmware(t, alpha), 1, 0)
		alpha.MustShell("virsh dumpxml win11 | grep -q 'persistent_state=.yes'")

		typeClinit(t, alpha, "--wait move win11 beta", 0, "")
		kept("a migration", firstFirmware(t, beta), 0, 0)
		kept("a write on beta", pressKey(t, beta, last), 0, 1)
		booted.Await(t, beta, "cmp /var/lib/libvirt/qemu/nvram/win11_VARS.fd "+virt.Volume+"/.o2cb-guests/*/firmware.beta.win11_VARS.fd && grep beta "+virt.Volume+"/.o2cb-guests/*/firmware")
		for _, n := range h.Nodes() {
			if out := n.MustShell("clinit check").Stdout; strings.Contains(out, "fix: ") {
				t.Errorf("%s: %s", n.Name(), out)
			}
		}

		alpha.MustShell(": >" + uefiSerial)
		beta.PowerOff()
		kept("a power cut", firstFirmware(t, alpha), 1, 0)
	})
}
