// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"fmt"
	"strings"

	units "github.com/coreos/go-systemd/v22/unit"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/mounts/mountunit"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// checkRequired fails if the line of a mount point requires a unit that is not active. When such a unit fails, systemd
// drops the mount's job, but does not mark the mount unit as failed.
func checkRequired(ctx context.Context, lines []fstab.Line, target string) error {
	for _, l := range lines {
		if l.IsVolume() && l.Target == target {
			return checkRequiredUnits(l, func(name string) map[string]string { return unitProperties(ctx, name) })
		}
	}
	return nil
}

// checkRequiredUnits fails if the mount unit of l requires a unit that is not active. It ignores the line's
// own device, which mount(8) can use without udev. properties returns nil if systemd does not answer.
func checkRequiredUnits(l fstab.Line, properties func(unit string) map[string]string) error {
	mount := properties(mountunit.Name("/", l))
	if mount == nil {
		return fmt.Errorf("cannot ask systemd which units %s requires", l.Target)
	}
	device := units.UnitNamePathEscape(l.Device()) + ".device"
	for name := range strings.FieldsSeq(mount["Requires"] + " " + mount["Requisite"] + " " + mount["BindsTo"]) {
		if name != device && properties(name)["ActiveState"] != "active" {
			return fmt.Errorf("%s requires %s, which is not active; to see why: systemctl status %s",
				l.Target, name, shellword.Quote(name))
		}
	}
	return nil
}
