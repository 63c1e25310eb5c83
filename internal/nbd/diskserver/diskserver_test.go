// SPDX-License-Identifier: Apache-2.0

package diskserver

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

const (
	iscsi   = "sys/devices/platform/host3/session1/"
	named   = "sys/devices/platform/host4/session2/"
	portal  = iscsi + "connection1:0/iscsi_connection/connection1:0/"
	byName  = named + "connection2:0/iscsi_connection/connection2:0/"
	fabrics = "sys/devices/virtual/nvme-fabrics/ctl/"
	subsys  = "sys/devices/virtual/nvme-subsystem/nvme-subsys1"
	virtual = "sys/devices/virtual/block/"
)

// newMachine returns a root with the kernel's layout for each kind of disk.
func newMachine(t *testing.T) string {
	root := t.TempDir()
	write := func(name, text string) {
		fixture.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
		fixture.Must(t, os.WriteFile(filepath.Join(root, name), []byte(text+"\n"), 0o644))
	}
	link := func(name, target string) {
		fixture.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
		fixture.Must(t, os.Symlink(filepath.Join(root, target), filepath.Join(root, name)))
	}
	for _, folder := range []string{
		iscsi + "target3:0:0/3:0:0:0/block/sda", iscsi + "target3:0:0/3:0:0:0/block/sda/sda1", named + "target4:0:0/4:0:0:0/block/sdb",
		"sys/devices/pci0/host5/rport-5:0-1/target5:0:0/5:0:0:0/block/sdc", "sys/devices/pci0/host6/port-6:0/end_device-6:0/target6:0:0/6:0:0:0/block/sdd",
		"sys/devices/tcm_loop_0/tcm_loop_adapter_0/host7/target7:0:1/7:0:1:0/block/sde", "sys/devices/pci0/virtio1/block/vda",
		fabrics + "nvme0/nvme0n1", subsys + "/nvme1n1", subsys + "/nvme1n1/nvme1n1p1", fabrics + "nvme3/nvme3n1", fabrics + "nvme4/nvme4n1", "sys/devices/pci0/nvme/nvme5/nvme5n1",
		virtual + "dm-0", virtual + "dm-1", virtual + "dm-2", virtual + "dm-3", virtual + "nbd0", virtual + "nbd1",
	} {
		write(folder+"/size", "8")
		link("sys/class/block/"+filepath.Base(folder), folder)
		if parent := filepath.Dir(folder); strings.HasPrefix(filepath.Base(folder), filepath.Base(parent)) && !strings.HasSuffix(folder, "n1") {
			write(folder+"/partition", "1")
		} else if !strings.HasPrefix(folder, virtual) {
			link(folder+"/device", strings.TrimSuffix(parent, "/block"))
		}
	}
	write(portal+"persistent_address", "192.0.2.10")
	write(byName+"persistent_address", "san.example.org")
	write(byName+"address", "2001:0db8:0000:0000:0000:0000:0000:0011")
	for controller, c := range map[string][2]string{
		fabrics + "nvme0": {"tcp", "traddr=127.0.0.1,trsvcid=4420,src_addr=127.0.0.2"},
		fabrics + "nvme1": {"tcp", "traddr=192.0.2.21,trsvcid=4420"}, fabrics + "nvme2": {"rdma", "traddr=192.0.2.22,trsvcid=4420"},
		fabrics + "nvme3": {"fc", "traddr=nn-0x20:pn-0x21,host_traddr=nn-0x10:pn-0x11"}, fabrics + "nvme4": {"loop", ""},
		"sys/devices/pci0/nvme/nvme5": {"pcie", "0000:01:00.0"},
	} {
		write(controller+"/transport", c[0])
		write(controller+"/address", c[1])
	}
	link(subsys+"/nvme1", fabrics+"nvme1")
	link(subsys+"/nvme2", fabrics+"nvme2")
	for device, slaves := range map[string]string{"dm-0": "sda sdb", "dm-1": "dm-0 sda1", "dm-2": "sdc sdd", "dm-3": "sdc vda"} {
		for slave := range strings.FieldsSeq(slaves) {
			link(virtual+device+"/slaves/"+slave, "sys/class/block/"+slave)
		}
	}
	write(virtual+"nbd0/backend", "clnbd data 1767086065")
	write("run/clnbd/data.disk", `{"client":{},"routes":["192.0.2.31:10809","192.0.2.30:10809"]}`)
	link("sys/class/net/vlan5/lower_bond0", "sys/class/net/bond0")
	link("sys/class/net/bond0/lower_eth0", "sys/class/net/eth0")
	link("sys/class/net/bond0/lower_eth1", "sys/class/net/eth1")
	return root
}

func TestAddresses(t *testing.T) {
	root := newMachine(t)
	for device, want := range map[string]string{
		"sda": "192.0.2.10", "sda1": "192.0.2.10", "sdb": "2001:db8::11", "sdc": "", "sde": "127.0.0.1", "vda": "", "missing": "",
		"dm-0": "192.0.2.10 2001:db8::11", "dm-1": "192.0.2.10 2001:db8::11", "nbd0": "192.0.2.30 192.0.2.31", "nbd1": "",
		"nvme0n1": "127.0.0.1", "nvme1n1": "192.0.2.21 192.0.2.22", "nvme1n1p1": "192.0.2.21 192.0.2.22", "nvme3n1": "", "nvme4n1": "127.0.0.1", "nvme5n1": "",
	} {
		if got := fmt.Sprint(Addresses(root, device)); got != "["+want+"]" {
			t.Errorf("%s: got %s, want %s", device, got, want)
		}
	}
}

// TestBlockedAttribute: a read that blocks delays no caller for long, is not repeated, and counts when it ends.
func TestBlockedAttribute(t *testing.T) {
	root := newMachine(t)
	pipe := filepath.Join(root, portal, "address")
	fixture.Must(t, unix.Mkfifo(pipe, 0o600))
	for range 1000 {
		if got := fmt.Sprint(Addresses(root, "sda")); got != "[192.0.2.10]" {
			t.Fatal(got)
		}
	}
	fixture.Must(t, os.WriteFile(pipe, []byte("192.0.2.11\n"), 0o600))
	for len(Addresses(root, "sda")) < 2 {
	}
}

func TestAvoids(t *testing.T) {
	root := newMachine(t)
	for device, want := range map[string]bool{"sdc": true, "sdd": true, "dm-2": true, "nvme3n1": true,
		"dm-3": false, "vda": false, "nvme0n1": false, "nvme5n1": false, "missing": false} {
		if got := Avoids(root, device, netip.MustParseAddr(loopback)); got != want {
			t.Errorf("%s: got %t", device, got)
		}
	}
	if got := fmt.Sprint(adapters(root, "vlan5"), adapters(root, "eth2")); got != "[eth0 eth1] [eth2]" {
		t.Errorf("the adapters are %s", got)
	}
}

func TestLocal(t *testing.T) {
	for address, want := range map[string]bool{"127.0.0.2": true, "::1": true, "203.0.113.77": false} {
		if got := Local(netip.MustParseAddr(address)); got != want {
			t.Errorf("%s: got %t", address, got)
		}
	}
}
