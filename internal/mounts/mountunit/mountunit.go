// SPDX-License-Identifier: Apache-2.0

// Package mountunit finds the systemd units that mount OCFS2 volumes, and says how long they must be allowed to take.
package mountunit

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// MinTimeout is the lowest result of [Timeout]. Our own unit files use the same value.
const MinTimeout = 5 * time.Minute

// Timeout returns a limit that is long enough for any mount. deadTime is how long a node may write no heartbeat
// before it is declared dead. A mount can wait that long three times: a node can fall silent before the heartbeat
// starts, while it starts, and while the kernel mounts.
func Timeout(deadTime time.Duration) time.Duration {
	const longestDeadTime = 365 * 24 * time.Hour // against an overflow
	return max(MinTimeout, 3*min(deadTime, longestDeadTime)+2*time.Minute)
}

// AfterCrash returns how long a mount can take after the crash of one node.
func AfterCrash(deadTime time.Duration) time.Duration { return deadTime + 90*time.Second }

// Unit is a systemd unit that mounts a volume.
type Unit struct {
	Name, Target string
	// Timeout is the limit that the user has set, or the zero value. Key is the name of that setting.
	Timeout unitfile.Setting
	Key     string
}

// Name returns the unit of a line of fstab.
func Name(root string, l fstab.Line) string {
	return unit.UnitNamePathEscape(fstab.Resolve(root, l.Target, nil)) + ".mount"
}

// Find returns the units of the volumes in the lines of fstab, and of those that have a unit file.
func Find(root string, lines []fstab.Line) (units []Unit) {
	const key, option = "TimeoutSec", "x-systemd.mount-timeout"
	for _, l := range lines {
		if !l.IsVolume() || l.Target == "/" {
			continue
		}
		u := Unit{Name: Name(root, l), Target: l.Target}
		for _, o := range l.OptionList() {
			if value, found := strings.CutPrefix(o, option+"="); found {
				u.Timeout = unitfile.Setting{Value: value, File: "/etc/fstab"}
				u.Key = option
			}
		}
		// A drop-in overrides the option in fstab.
		if own := unitfile.ReadGenerated(root, u.Name).Last("Mount." + key); own.Value != "" {
			u.Timeout, u.Key = own, key
		}
		units = append(units, u)
	}
	for _, name := range unitfile.Names(root, ".mount") {
		file := unitfile.ReadGenerated(root, name)
		l := fstab.Line{Type: cmp.Or(file.Last("Mount.Type").Value, "auto"), Options: file.Last("Mount.Options").Value}
		if l.IsVolume() && !slices.ContainsFunc(units, func(u Unit) bool { return u.Name == name }) {
			units = append(units, Unit{name, cmp.Or(file.Last("Mount.Where").Value, name), file.Last("Mount." + key), key})
		}
	}
	return units
}
