// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/internal/blockdev"
)

func TestPreemptAbortsExceptOnLIO(t *testing.T) {
	for vendor, want := range map[string]uintptr{"LIO-ORG ": iocPreempt, "NETAPP  ": iocPreemptAbort} {
		s := sysfs{t, t.TempDir()}
		s.add("sda", "device/vendor", vendor)
		var sent []uintptr
		err := kernelPath{sysfs: blockdev.ByName(s.root, "sda")}.preemptWith(func(command uintptr) error {
			sent = append(sent, command)
			return nil
		})
		if err != nil || !slices.Equal(sent, []uintptr{want}) {
			t.Errorf("%s gets the commands %#x, want %#x: %v", vendor, sent, want, err)
		}
	}
}
