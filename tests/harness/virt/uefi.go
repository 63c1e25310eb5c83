// SPDX-License-Identifier: Apache-2.0

package virt

import (
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// UEFIProgram is testdata/uefi.s on the volume of [StartUEFI]. A guest boots it as its kernel.
const UEFIProgram = Volume + "/guest.efi"

// StartUEFI is like Start, and the hosts also have OVMF, swtpm and virt-install. Only make soak should build their root.
func StartUEFI(t *testing.T, release string, count int) *Hosts {
	t.Helper()
	h := machines(t, release+"-systemd-libvirt-uefi", prepare+installPackage, count, lab.Memory("768M"))
	Form(t, h.Nodes(), h.Disk(0))
	dir := t.TempDir()
	object, program := filepath.Join(dir, "uefi.o"), filepath.Join(dir, "uefi.efi")
	binutils(t, []string{"as", "--64", "-o", object, repo.Path("tests/harness/virt/testdata/uefi.s")},
		[]string{"ld", "-m", "i386pep", "--subsystem", "10", "--image-base", "0x2000000", "-s", "-e", "start", "-o", program, object})
	h.Node(0).Push(program, UEFIProgram)
	h.Node(0).MustRun("sync", UEFIProgram)
	return h
}
