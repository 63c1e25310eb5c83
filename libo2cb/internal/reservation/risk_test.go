// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestRisk(t *testing.T) {
	const lvm, passed, none = "LVM's metadata", "passes", "<nil>"
	s := sysfs{t, machine(t)}
	s.scsi("platform/host2/session1/target2:0:0/2:0:0:0/block/sdj", "naa.9")
	s.add("nvme1n1", "wwid", "uuid.10", "device/transport", "tcp")
	s.add("nvme2n1", "wwid", "uuid.11", "device/nvme2/transport", "rdma", "device/nvme3/transport", "tcp", "device/nvme2n1/size", "1")
	s.add("nvme4n1", "wwid", "uuid.12", "device/nvme4/transport", "pcie")
	s.scsi("sdk", "naa.13")
	s.stack("dm-6", []string{"sdk"}, "dm/uuid", "LVM-e")
	s.stack("dm-7", []string{"dm-6"}, "dm/uuid", "CRYPT-LUKS2")
	cases := []struct{ device, onMetal, inGuest string }{
		{"sda", none, passed},
		{"sdb1", none, passed},
		{"nvme4n1", none, passed},
		{"sdj", none, none},
		{"nvme1n1", none, none},
		{"nvme2n1", none, none},
		{"dm-3", lvm, passed},
		{"dm-0", lvm, passed},
		{"dm-7", lvm, passed},
	}
	expect := func(device, want string) {
		disks, err := Below(s.root, device)
		s.must(err)
		if got := fmt.Sprint(disks[0].Risk()); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", device, got, want)
		}
	}
	for _, c := range cases {
		expect(c.device, c.onMetal)
	}
	fixture.FileIn(t, s.root, "proc/cpuinfo", "flags\t: fpu hypervisor\n")
	for _, c := range cases {
		expect(c.device, c.inGuest)
	}
}
