// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
)

func TestCheckRequiredUnits(t *testing.T) {
	const device = `dev-disk-by\x2dlabel-data.device`
	line := fstab.Line{Source: "LABEL=data", Target: "/v0", Type: "ocfs2"}
	for name, c := range map[string]struct {
		mount   map[string]string
		allowed bool
	}{
		"only the device is missing": {map[string]string{"Requires": device + " ready.service"}, true},
		"the line has no unit":       {map[string]string{"LoadState": "not-found"}, true},
		"a unit has failed":          {map[string]string{"Requires": "ready.service broken.service"}, false},
		"a unit has not started":     {map[string]string{"Requisite": "skipped.service"}, false},
		"a second device is missing": {map[string]string{"BindsTo": "dev-other.device"}, false},
		"systemd does not answer":    {nil, false},
	} {
		all := map[string]map[string]string{
			"v0.mount":        c.mount,
			"ready.service":   {"ActiveState": "active"},
			"broken.service":  {"ActiveState": "failed"},
			"skipped.service": {"ActiveState": "inactive"},
		}
		if err := checkRequiredUnits(line, func(unit string) map[string]string { return all[unit] }); (err == nil) != c.allowed {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
