// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	units "github.com/coreos/go-systemd/v22/unit"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// systemd mounts a line only when udev has announced its device file. That never happens for a file that mknod(1) or
// "dmsetup mknodes" has made.

// announceDelay is how long systemd may take to read an event that udev has finished.
const announceDelay = 3 * time.Second

// lacksOnlyUdev reports whether a mount unit can never start, only because udev does not know the device file. The caller has
// read the volume through that file. After any error it reports false.
func lacksOnlyUdev(ctx context.Context, l fstab.Line, mountUnit string) bool {
	if !strings.HasPrefix(l.Source, "/dev/") {
		return false
	}
	device := units.UnitNamePathEscape(l.Source) + ".device"
	if unitProperties(ctx, device)["ActiveState"] != "inactive" {
		return false
	}
	// udev may be busy with a disk that has just arrived. It also withholds some on purpose, such as a path of multipath.
	if run(ctx, "udevadm", "settle", "--timeout=30") != nil || patience.Sleep(ctx, announceDelay) != nil {
		return false
	}
	facts, err := exec.CommandContext(ctx, "udevadm", "info", "--query=property", "--name="+l.Source).Output()
	if err != nil || slices.Contains(strings.Fields(string(facts)), "SYSTEMD_READY=0") {
		return false
	}
	properties := func(name string) map[string]string { return unitProperties(ctx, name) }
	return needsOnlyDevice(mountUnit, device, properties, listJobs)
}

// needsOnlyDevice reports whether all units that a mount unit requires are active, except for a device. Neither the mount
// unit nor a unit that comes before it may have a job.
func needsOnlyDevice(mountUnit, device string, properties func(unit string) map[string]string, list func() ([]byte, error)) bool {
	mount := properties(mountUnit)
	required := strings.Fields(mount["Requires"] + " " + mount["Requisite"] + " " + mount["BindsTo"])
	if mount["LoadState"] != "loaded" || !slices.Contains(required, device) {
		return false
	}
	for _, name := range required {
		want := "active"
		if name == device {
			want = "inactive"
		}
		if properties(name)["ActiveState"] != want {
			return false
		}
	}
	jobs, err := list() // last, so that the mount follows at once
	hasJob := func(name string) bool { _, state := daemon.JobOf(name, jobs); return state != "" }
	return err == nil && !hasJob(mountUnit) && !slices.ContainsFunc(strings.Fields(mount["After"]), hasJob)
}

// unitProperties returns the state and the dependencies of a unit. It returns none after an error.
func unitProperties(ctx context.Context, name string) map[string]string {
	out, err := daemon.Systemctl(ctx, "show",
		"--property=LoadState,ActiveState,Requires,Requisite,BindsTo,After", "--", name).Output()
	if err != nil {
		return nil
	}
	// systemctl puts quotes around a name that contains a backslash, and doubles the backslash. Undo both.
	text := strings.NewReplacer(`"`, "", `\\`, `\`).Replace(string(out))
	return daemon.ParseProperties(text)
}
