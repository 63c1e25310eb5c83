// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

func TestUnmountedByHand(t *testing.T) {
	const self = 0
	type notes = map[int]int64
	for name, c := range map[string]struct {
		users         []int
		before, after notes
		want          bool
	}{
		"never mounted":                 {nil, nil, nil, false},
		"unmount":                       {[]int{1}, nil, nil, true},
		"shutdown":                      {[]int{1}, nil, notes{1: 5}, false},
		"beside this node's old slot":   {[]int{self, 1}, nil, notes{1: 5}, false},
		"only this node's old slot":     {[]int{self}, nil, notes{1: 5}, true},
		"shutdown of one of two users":  {[]int{1, 2}, nil, notes{1: 5}, true},
		"shutdown of another node":      {[]int{1}, nil, notes{2: 5}, true},
		"old note":                      {[]int{1}, notes{1: 5}, notes{1: 5}, true},
		"erased note":                   {[]int{1}, notes{1: 5}, nil, true},
		"new note with an earlier time": {[]int{1}, notes{1: 5}, notes{1: 3}, false},
	} {
		var h userHistory
		if h.unmountedByHand(child.Users{Mounted: c.users, ShutdownNotes: c.before}, self) {
			t.Errorf("%s: the first reading shows an unmount", name)
		}
		h.observe(child.Users{ShutdownNotes: c.before}) // a note comes some time after the unmount
		if got := h.unmountedByHand(child.Users{ShutdownNotes: c.after}, self); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
