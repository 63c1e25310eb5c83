// SPDX-License-Identifier: Apache-2.0

package member

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// TestReportFits: a report of any size fits its notes, and never makes a node look ready that is not.
func TestReportFits(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, groups := range []int{1, 200, seeds.Count(1000, 5000)} {
		for _, distinct := range []bool{false, true} {
			b := Report{Obstacles: make(map[string]Obstacle), Troubles: make(map[string]Trouble), Volumes: []Volume{{"/srv/data", true}}}
			for i := range groups {
				name, o := fmt.Sprint("group", i), Unmounted("/srv/data", "beta")
				if distinct {
					o.Found = fmt.Sprint(random.Uint64(), random.Uint64(), random.Uint64(), random.Uint64())
				}
				b.Obstacles[name], b.Troubles[name] = o, Trouble{Status: "run DONE", Down: true, Why: []string{o.Found}}
			}
			packed := b.encode("beta")
			got, err := decodeReport(packed)
			if err != nil || len(packed) > maxParts*board.MaxNote {
				t.Fatalf("%d groups: %d bytes, %v", groups, len(packed), err)
			}
			if small := groups == 1 || groups == 200 && !distinct; small && !reflect.DeepEqual(*got, b) {
				t.Errorf("%d groups: the bulletin has changed", groups)
			}
			if got.Obstacles["group0"].Found == "" && got.Obstacles[""].Found == "" {
				t.Errorf("%d groups: the obstacle is lost", groups)
			}
		}
	}
}

func FuzzReport(f *testing.F) {
	f.Add(Report{Obstacles: map[string]Obstacle{"web": Unmounted("/srv", "beta")}}.encode("beta"))
	f.Fuzz(func(t *testing.T, packed []byte) {
		if b, err := decodeReport(packed); err == nil {
			if _, err := decodeReport(b.encode("beta")); err != nil {
				t.Error(err)
			}
		}
	})
}
