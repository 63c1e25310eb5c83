// SPDX-License-Identifier: Apache-2.0

package hypervisor

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestIsGuest(t *testing.T) {
	const vendor, product = "sys/class/dmi/id/sys_vendor", "sys/class/dmi/id/product_name"
	for name, test := range map[string]struct {
		files map[string]string
		want  bool
	}{
		"no files":             {nil, false},
		"a server":             {map[string]string{"proc/cpuinfo": "flags\t: fpu vmx\n", vendor: "Dell Inc.\n", product: "PowerEdge R650\n"}, false},
		"a board":              {map[string]string{deviceTree + "compatible": "raspberrypi,4-model-b\x00brcm,bcm2711\x00"}, false},
		"bare metal of EC2":    {map[string]string{vendor: "Amazon EC2\n", product: "c7g.metal\n"}, false},
		"Xen's control domain": {map[string]string{"sys/hypervisor/type": "xen\n", "proc/xen/capabilities": "control_d\n"}, false},
		"a guest of Xen":       {map[string]string{"sys/hypervisor/type": "xen\n", "proc/xen/capabilities": ""}, true},
		"x86":                  {map[string]string{"proc/cpuinfo": "flags\t: fpu hypervisor\n"}, true},
		"User Mode Linux":      {map[string]string{"proc/cpuinfo": "vendor_id\t: User Mode Linux\n"}, true},
		"arm64 of EC2":         {map[string]string{vendor: "Amazon EC2\n", product: "c7g.large\n"}, true},
		"arm64 of Azure":       {map[string]string{vendor: "Microsoft Corporation\n", product: "Virtual Machine\n"}, true},
		"QEMU without UEFI":    {map[string]string{deviceTree + "compatible": "linux,dummy-virt\x00"}, true},
		"PowerVM":              {map[string]string{deviceTree + "ibm,partition-name": "alpha\x00"}, true},
		"z/VM":                 {map[string]string{"proc/sysinfo": "VM00 Control Program: z/VM 7.3.0\n"}, true},
	} {
		root := t.TempDir()
		for file, text := range test.files {
			fixture.FileIn(t, root, file, text)
		}
		if got := IsGuest(root); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
