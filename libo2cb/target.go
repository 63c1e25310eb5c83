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

// Target identifies a volume by a block device or by its UUID, which is also the name of its
// heartbeat region. One of the two fields is set.
type Target struct {
	Device string // path
	Region string // the UUID in the kernel's form: upper case, without dashes
}

// DeviceTarget returns the Target for the path of a device. The path need not contain a slash.
func DeviceTarget(path string) Target {
	if !strings.Contains(path, "/") {
		if dir, err := os.Getwd(); err == nil {
			path = filepath.Join(dir, path)
		}
	}
	return Target{Device: path}
}

// RegionTarget returns the Target for a UUID, in upper or lower case, with or without dashes.
func RegionTarget(uuid string) Target { return Target{Region: normalizeUUID(uuid)} }

// ParseTarget parses an operand as a UUID, or else as the path of a device. It returns an error for
// an operand without a slash that is neither a UUID nor an existing file.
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
			return Target{}, fmt.Errorf("%q is neither the UUID of a volume (32 hexadecimal digits) nor a device in this directory; %s",
				operand, next)
		}
	}
	return DeviceTarget(operand), nil
}

// String returns the path or the UUID. The methods of [Manager] accept both.
func (t Target) String() string { return t.Device + t.Region }

// Below returns t with root prepended to its device path.
func (t Target) Below(root string) Target {
	if t.Device != "" && root != "/" {
		t.Device = filepath.Join(root, t.Device)
	}
	return t
}

// RegionOf returns the name of the region that target identifies. For a device that is the UUID of
// its volume. Any other target is returned itself. A UUID, in upper or lower case and with or
// without dashes, is converted to the kernel's form.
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

// targetOf is like ParseTarget, but treats an invalid operand as a region name. Tests create
// regions whose names are not UUIDs.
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

// normalizeUUID writes a UUID as the kernel does, and leaves anything else alone.
func normalizeUUID(target string) string {
	if !isUUID(target) {
		return target
	}
	return strings.ToUpper(strings.ReplaceAll(target, "-", ""))
}
