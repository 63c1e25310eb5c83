// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

func TestDiskProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := []fence.Disk{
			{Name: "nbd0", State: fence.Protected, Problem: "the server cannot store the keys"},
			{Name: "sda", State: fence.Protected},
			{Name: "sdb", State: fence.Unsupported, Problem: "no persistent reservations"},
		}
		p := diskProblems{status: func() fence.Report { return fence.Report{Disks: disks} }}
		for range 2 { // the second call must not read the report again
			if got := p.get(); got != "for nbd0: the server cannot store the keys" {
				t.Errorf("got %q", got)
			}
			disks = nil
		}
		time.Sleep(time.Second)
		if got := p.get(); got != "" {
			t.Errorf("after the repair: %q", got)
		}
	})
}
