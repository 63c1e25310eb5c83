// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

func TestMayRelease(t *testing.T) {
	const nothing, opens, refuses = "nothing", "opens", "refuses"
	both, other := []string{"alpha", "beta"}, []string{"beta"}
	for name, c := range map[string]struct {
		chosen  bool // the setting is not empty
		own     string
		offline bool
		disk    fence.Disk
		want    string
	}{
		"a member":               {own: "alpha", disk: fence.Disk{State: fence.Protected, Keys: both}, want: opens},
		"its key is a consent":   {own: "alpha", disk: fence.Disk{State: fence.Waiting, Keys: both}, want: opens},
		"it has not consented":   {own: "alpha", disk: fence.Disk{State: fence.Waiting, Keys: other}, want: nothing},
		"it has lost its key":    {own: "alpha", disk: fence.Disk{State: fence.Protected, Keys: other}, want: refuses},
		"offline":                {own: "alpha", offline: true, disk: fence.Disk{State: fence.Protected, Keys: both}, want: refuses},
		"offline, released":      {own: "alpha", offline: true, disk: fence.Disk{State: fence.Waiting, Keys: both}, want: opens},
		"chosen, released":       {chosen: true, own: "alpha", disk: fence.Disk{State: fence.Waiting, Keys: both}, want: opens},
		"no longer a node":       {offline: true, disk: fence.Disk{State: fence.Waiting, Keys: both}, want: nothing},
		"offline, no keys":       {disk: fence.Disk{State: fence.Off}, want: nothing},
		"the setting was chosen": {chosen: true, own: "alpha", disk: fence.Disk{State: fence.Protected, Keys: both}, want: refuses},
		"another program's keys": {own: "alpha", disk: fence.Disk{State: fence.Unsupported, Keys: []string{"0x1"}}, want: nothing},
	} {
		needed, err := mayRelease(fence.Report{StorageFencingDefault: !c.chosen}, []fence.Disk{c.disk}, c.own, !c.offline)
		got := nothing
		if err != nil {
			got = refuses
		} else if needed {
			got = opens
		}
		if got != c.want {
			t.Errorf("%s: %s (%v), want %s", name, got, err, c.want)
		}
	}
}
