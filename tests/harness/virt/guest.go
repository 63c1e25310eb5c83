// SPDX-License-Identifier: Apache-2.0

package virt

import (
	"crypto/sha256"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// recordSize is the distance between records. It is also the image's cluster size, so each write allocates a cluster.
const recordSize = 4096

// definition takes the name, the UUID, the image and the file of the serial port.
const definition = `<domain type='qemu'>
  <name>%s</name>
  <uuid>%s</uuid>
  <memory unit='MiB'>16</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/></features>
  <devices>
    <disk type='file' device='disk'>
      <driver name='qemu' type='qcow2' cache='writeback'/>
      <source file='%s'/>
      <target dev='hda' bus='ide'/>
    </disk>
    <serial type='file'><source path='%s' append='on'/></serial>
    <controller type='usb' model='none'/>
    <memballoon model='none'/>
  </devices>
</domain>
`

// A Guest is a virtual machine that runs testdata/guest.s. It switches off at "virsh shutdown". After an error of its
// disk it stops writing. "virsh migrate --bandwidth 1" takes about eight seconds.
type Guest struct {
	Name, UUID string
	XML, Image string // paths on the volume

	hosts   *Hosts
	readers map[*lab.Node][]*lab.Process // of the serial port's file, one for each boot of the host
}

// NewGuest writes the image and the XML file of a guest to the volume. It neither defines nor starts the guest.
// edits are pairs of an old and a new text of the XML file. With "<acpi/>", "" the guest ignores "virsh shutdown".
func (h *Hosts) NewGuest(t *testing.T, name string, edits ...string) *Guest {
	t.Helper()
	id := sha256.Sum256([]byte(name))
	g := &Guest{
		Name: name, UUID: fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16]),
		XML: Volume + "/" + name + ".xml", Image: Volume + "/" + name + ".qcow2",
		hosts: h, readers: map[*lab.Node][]*lab.Process{},
	}
	n := h.Node(0)
	n.Push(assemble(t), "/tmp/guest.raw")
	n.WriteFile(g.XML, []byte(strings.NewReplacer(edits...).Replace(fmt.Sprintf(definition, name, g.UUID, g.Image, g.serial()))), 0o644)
	n.MustShell(fmt.Sprintf("truncate -s %d /tmp/guest.raw && umask 077 && qemu-img convert -f raw -O qcow2 -o cluster_size=%d /tmp/guest.raw %s && sync %s %s",
		recordSize<<16, recordSize, g.Image, g.Image, g.XML))
	g.follow()
	return g
}

// assemble returns the file with the guest's boot sector.
func assemble(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	object, sector := filepath.Join(dir, "guest.o"), filepath.Join(dir, "guest.raw")
	binutils(t, []string{"as", "--32", "-o", object, repo.Path("tests/harness/virt/testdata/guest.s")},
		[]string{"objcopy", "-O", "binary", "-j", ".text", object, sector})
	return sector
}

func binutils(t *testing.T, commands ...[]string) {
	t.Helper()
	for _, args := range commands {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s, of the package binutils: %v\n%s", args[0], err, out)
		}
	}
}

// Define makes the guest known to libvirt on these hosts.
func (g *Guest) Define(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	booted.Together(t, nodes, "virsh -q define "+g.XML+" && sync /etc/libvirt/qemu /etc/libvirt/qemu/*.xml")
}

// Runs reports whether a host has a QEMU process of the guest. It does not ask libvirt.
func (g *Guest) Runs(n *lab.Node) bool { return n.Shell(g.findProcess()).Status == 0 }

// findProcess returns a command that succeeds if QEMU runs. The brackets keep it from finding its own shell.
func (g *Guest) findProcess() string { return "pgrep -f '[g]uest=" + g.Name + ",'" }

// Shutdown presses the guest's power button, and waits until libvirt has finished with it.
func (g *Guest) Shutdown(t *testing.T, n *lab.Node) {
	t.Helper()
	n.MustRun("virsh", "shutdown", g.Name)
	booted.Await(t, n, "! "+g.findProcess()+" && active=$(virsh list --name) && ! echo \"$active\" | grep -Fx "+g.Name)
}
