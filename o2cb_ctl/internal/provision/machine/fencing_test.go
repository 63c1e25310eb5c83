// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

// TestClearKeys: the machine looks at the disk again, because it may have come into use while the question was open.
func TestClearKeys(t *testing.T) {
	f := newFixture(t)
	f.disk(sdb, "")
	f.must(f.ClearKeys(t.Context(), sdb))
	f.ran("clear /dev/sdb true")
	f.write("/sys/block/sdb/dm/uuid", "LVM-abc\n")
	fails(t, f.ClearKeys(t.Context(), sdb), "other partitions or logical volumes")
	f.image(sdb, ourImage)
	f.keepBeating(sdb, 1)
	fails(t, f.ClearKeys(t.Context(), sdb), "node 1 writes heartbeats")
	f.ran()
}

func TestSharesDisk(t *testing.T) {
	f := newFixture(t)
	for _, file := range []string{"sda/sda1/partition", "sdb/sdb1/partition", "sdb/sdb2/partition", "sdc/holders/dm-0", "dm-0/holders/dm-1", "dm-0/holders/dm-2"} {
		f.write("/sys/block/"+file, "1\n")
	}
	f.link("/sys/block/dm-0/slaves/sdc", "/sys/block/sdc") // a multipath map with two partitions
	f.link("/sys/block/dm-1/slaves/dm-0", "/sys/block/dm-0")
	for device, want := range map[string]bool{"sda": false, "sda/sda1": false, "sdb/sdb1": true, "dm-0": false, "dm-1": true} {
		if got := sharesDisk(blockdev.Device(f.path("/sys/block/" + device))); got != want {
			t.Errorf("%s: got %t", device, got)
		}
	}
}

func TestAwaitProtection(t *testing.T) {
	const waiting = `{"running":true,"disks":[{"name":"sda","state":"protected"},{"name":"sdb","state":"waiting","missing":["beta"]}]}`
	for report, want := range map[string]string{
		"":                 "the service o2cb-fence does not run",
		`{"running":true}`: "the service o2cb-fence does not report sdb",
		waiting:            "sdb has no key of beta",
		`{"running":true,"disks":[{"name":"sdb","state":"protected"}]}`: "",
	} {
		f := newFixture(t)
		f.reservations = []fence.Disk{{Name: "sdb"}}
		f.sleep = func(time.Duration) { f.write("/run/o2cb-fence/report.json", report) }
		if got, err := f.AwaitProtection(t.Context(), sdb); got != want || err != nil {
			t.Errorf("%s: got %q, %v", report, got, err)
		}
	}
}

func TestSetFencing(t *testing.T) {
	f := newFixture(t)
	f.write("/etc/default/o2cb", "O2CB_ENABLED=true\n")
	f.must(f.SetFencing(t.Context(), Fencing{IfDeclaredDead: "warn", FenceAfter: "never", Watchdog: "7"}))
	f.must(f.SetFencing(t.Context(), Fencing{Storage: true}))
	if got := fence.Status(f.root); !got.StorageFencing || got.IfDeclaredDead != "warn" || got.FenceAfter != "never" || InspectWatchdog(f.root).Timeout != 7 {
		t.Errorf("the settings are %s", f.read("/etc/default/o2cb"))
	}
}

// TestLookAtNewDisk: the service does not report the disk of init yet, so Look has to find its server and its path.
func TestLookAtNewDisk(t *testing.T) {
	f := newFixture(t)
	f.disk(sdb, "")
	f.write("/proc/sys/kernel/osrelease", "6.1.99\n")
	f.link("/sys/class/block/sdb", "/sys/block/sdb")
	f.write("/sys/devices/tcm_loop_0/7:0:1:0/type", "0\n")
	f.link("/sys/block/sdb/device", "/sys/devices/tcm_loop_0/7:0:1:0")
	facts, err := f.Look(t.Context(), Question{Disk: sdb})
	f.must(err)
	if found := facts.Watchdog.Obstacles(Fencing{Storage: true}, nil); len(found) != 1 || !strings.Contains(found[0].Found, "this node serves /dev/sdb") {
		t.Errorf("the obstacles are %v", found)
	}
	if len(facts.Disk.Independent) > 0 {
		t.Errorf("the disk is independent of %v", facts.Disk.Independent)
	}
}
