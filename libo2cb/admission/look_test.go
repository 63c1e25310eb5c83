// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"errors"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestLook(t *testing.T) {
	const uuid = "1F548B5454764008ABB6D1F903252F86"
	two := []cluster.Node{{Name: "a", Local: true}, {Name: "b", Number: 1}}
	running := func(device string) []cluster.Region { return []cluster.Region{{Name: uuid, Device: device}} }
	for name, tt := range map[string]struct {
		place   volume.Place
		nodes   []cluster.Node
		regions []cluster.Region
		want    error
		says    string
	}{
		"a disk":                        {volume.Place{Device: "sda"}, two, nil, nil, ""},
		"read-only below":               {volume.Place{Device: "dm-0", ReadOnly: "sdb"}, two, nil, ErrReadOnly, "--setrw /dev/sdb"},
		"a cached loop device":          {volume.Place{Device: "loop0", Cached: "loop0"}, two, nil, ErrCached, "--direct-io=on --find --show FILE"},
		"one node needs no other's eye": {volume.Place{Device: "loop0", Cached: "loop0"}, two[:1], nil, nil, ""},
		"it runs on this device":        {volume.Place{Device: "dm-0", Related: []string{"dm-0", "sda"}}, two, running("sda"), nil, ""},
		"a name with a slash":           {volume.Place{Device: "cciss!c0d0", Related: []string{"cciss!c0d0"}}, two, running("cciss/c0d0"), nil, ""},
		"it runs on a copy":             {volume.Place{Device: "sdc", Related: []string{"sdc"}}, two, running("sda"), ErrOtherDevice, "runs on sda"},
		"an image file has no name":     {place: volume.Place{}, nodes: two, regions: running("loop0")},
		"a half-made region":            {place: volume.Place{Device: "sda", ReadOnly: "sda"}, nodes: two, regions: running(""), want: ErrReadOnly},
	} {
		tt.place.Volume = &volume.Volume{UUID: uuid, Device: "/dev/" + tt.place.Device}
		err := Look(&tt.place, &cluster.Cluster{Name: "web", Nodes: tt.nodes, Regions: tt.regions})
		if !errors.Is(err, tt.want) || err != nil && !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%s: %v, want %v with %q", name, err, tt.want, tt.says)
		}
	}
}
