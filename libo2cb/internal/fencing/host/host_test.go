// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// sleepless is a System whose pauses end at once, so that they never notice a cancellation.
type sleepless struct {
	System
	pauses []time.Duration
}

func (s *sleepless) Sleep(_ context.Context, d time.Duration) error {
	s.pauses = append(s.pauses, d)
	return nil
}

// A loop that was cancelled must not remove a key or reset the node afterwards.
func TestEveryEndsWithContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	system := new(sleepless)
	m := Machine{System: system}
	for range m.Every(ctx, time.Second) {
		break
	}
	for range m.Every(ctx, time.Second) {
		if ctx.Err() != nil {
			t.Fatal("a round begins after the cancellation")
		}
		cancel()
	}
	if want := []time.Duration{0, 0, time.Second}; !slices.Equal(system.pauses, want) {
		t.Errorf("the pauses are %v, want %v", system.pauses, want)
	}
}

func TestRegionsAndNames(t *testing.T) {
	c := &cluster.Cluster{
		Nodes:   []cluster.Node{{Name: "alpha", Number: 3}},
		Regions: []cluster.Region{{Name: "A"}, {Name: "B", Device: "cciss/c0d0"}},
	}
	if got := Regions(c); !slices.Equal(got, []cluster.Region{{Name: "B", Device: "cciss!c0d0"}}) {
		t.Errorf("the running regions are %v", got)
	}
	if got := Names(c, []int{3, 4}); !slices.Equal(got, []string{"alpha", "4"}) || Name(nil, 3) != "3" {
		t.Errorf("the names are %q, and %q without a cluster", got, Name(nil, 3))
	}
}
