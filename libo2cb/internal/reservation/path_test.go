// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
)

func TestPreemptAbortsExceptOnLIO(t *testing.T) {
	for _, disk := range []struct {
		vendor, wwid string
		want         uintptr
	}{
		{"LIO-ORG ", "naa.6123456111111112222333344445555", iocPreempt},
		{"SYNOLOGY", "naa.6001405111111112222333344445555", iocPreempt},
		{"NETAPP  ", "naa.600a0980111111112222333344445555", iocPreemptAbort},
	} {
		s := sysfs{t, t.TempDir()}
		s.add("sda", "device/vendor", disk.vendor, "device/wwid", disk.wwid)
		var sent []uintptr
		err := kernelPath{sysfs: blockdev.ByName(s.root, "sda")}.preemptWith(func(command uintptr) error {
			sent = append(sent, command)
			return nil
		})
		if err != nil || !slices.Equal(sent, []uintptr{disk.want}) {
			t.Errorf("%s gets the commands %#x, want %#x: %v", disk.vendor, sent, disk.want, err)
		}
	}
}
