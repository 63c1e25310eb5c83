// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"errors"
	"testing"
)

func TestNeedsOnlyDevice(t *testing.T) {
	const device = "dev-shared.device"
	for name, c := range map[string]struct {
		unit, property, value string // one change
		jobs                  string
		err                   error
		want                  bool
	}{
		"only the device is missing":  {want: true},
		"another unit has a job":      {jobs: "7 nginx.service start running", want: true},
		"the mount has a job":         {jobs: "7 v0.mount start waiting"},
		"an earlier unit has a job":   {jobs: "7 earlier.service start running"},
		"the jobs are not known":      {err: errors.New("timeout")},
		"a required unit has failed":  {unit: "ready.service", property: "ActiveState", value: "failed"},
		"udev has announced the disk": {unit: device, property: "ActiveState", value: "active"},
		"fsck has not run":            {unit: "v0.mount", property: "Requisite", value: "systemd-fsck@dev-shared.service"},
		"a second device is missing":  {unit: "v0.mount", property: "BindsTo", value: "dev-other.device"},
		"the unit has another device": {unit: "v0.mount", property: "Requires", value: "ready.service"},
		"the unit is masked":          {unit: "v0.mount", property: "LoadState", value: "masked"},
	} {
		all := map[string]map[string]string{
			"":              {},
			"v0.mount":      {"LoadState": "loaded", "Requires": device + " ready.service", "After": device + " earlier.service"},
			"ready.service": {"ActiveState": "active"},
			device:          {"ActiveState": "inactive"},
		}
		all[c.unit][c.property] = c.value
		properties := func(unit string) map[string]string { return all[unit] }
		if got := needsOnlyDevice("v0.mount", device, properties, func() ([]byte, error) { return []byte(c.jobs), c.err }); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
