// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Target names a volume: by a block device that shows it, or by its UUID, which is also
// the name of its heartbeat region. One of the two is set.
type Target struct {
	Device string // path
	Region string // as the kernel writes it when it is a UUID
}

// DeviceTarget names a volume by the path of its device, with or without a slash in it.
func DeviceTarget(path string) Target {
	if !strings.Contains(path, "/") {
		if dir, err := os.Getwd(); err == nil {
			path = filepath.Join(dir, path)
		}
	}
	return Target{Device: path}
}

// RegionTarget names a volume by its UUID, upper or lower case, with or without dashes.
func RegionTarget(uuid string) Target { return Target{Region: normalize(uuid)} }

// ParseTarget reads an operand that may be either: a UUID, and else the path of a
// device that is there. The error says that it is neither.
func ParseTarget(operand string) (Target, error) {
	if isUUID(operand) {
		return RegionTarget(operand), nil
	}
	if !strings.Contains(operand, "/") {
		if _, err := os.Stat(operand); err != nil {
			next := "o2cb_ctl volume shows the volumes of this machine"
			if _, err := os.Stat("/dev/" + operand); err == nil {
				next = "did you mean /dev/" + operand + "?"
			}
			return Target{}, fmt.Errorf("%q is neither the UUID of a volume (32 hexadecimal digits) nor a device in this directory; %s", operand, next)
		}
	}
	return DeviceTarget(operand), nil
}

// String returns the path or the UUID, which the methods of [Manager] tell apart.
func (t Target) String() string { return t.Device + t.Region }

// Below puts root in front of a device.
func (t Target) Below(root string) Target {
	if t.Device != "" && root != "/" {
		t.Device = filepath.Join(root, t.Device)
	}
	return t
}

// RegionOf returns the region that target names: the UUID of the volume on a
// device; or target itself when it is no device, as the kernel writes it when it is
// a UUID, upper or lower case, with or without dashes.
func RegionOf(target string) (string, error) {
	t := targetOf(target)
	if t.Device == "" {
		return t.Region, nil
	}
	v, err := volume.Open(t.Device)
	if err != nil {
		return "", err
	}
	return v.UUID, nil
}

// targetOf is ParseTarget for a caller that may also mean a region that has no UUID
// for its name, as nobody but a test makes one.
func targetOf(operand string) Target {
	t, err := ParseTarget(operand)
	if err != nil {
		return Target{Region: operand}
	}
	return t
}

func isUUID(s string) bool {
	raw, err := hex.DecodeString(strings.ReplaceAll(s, "-", ""))
	return err == nil && len(raw) == 16
}

// normalize writes a UUID as the kernel does, and leaves anything else alone.
func normalize(target string) string {
	if !isUUID(target) {
		return target
	}
	return strings.ToUpper(strings.ReplaceAll(target, "-", ""))
}
