// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestReaderOfNothing(t *testing.T) {
	if cmd, err := Reader("no-such-device", "R"); err == nil {
		t.Errorf("a command for no device: %v", cmd)
	}
}

// TestRemember: two questions about a region start one process. Each region has its own answer.
func TestRemember(t *testing.T) {
	reads := 0
	read := remember(func(_ context.Context, r cluster.Region) ([]volume.Slot, error) {
		reads++
		return make([]volume.Slot, len(r.Name)), nil
	})
	for _, name := range []string{"A", "A", "BB"} {
		if slots, err := read(t.Context(), cluster.Region{Name: name}); err != nil || len(slots) != len(name) {
			t.Errorf("%s: %d slots, %v", name, len(slots), err)
		}
	}
	if reads != 2 {
		t.Errorf("%d reads", reads)
	}
}
