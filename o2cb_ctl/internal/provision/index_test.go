// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

func TestIsIndexSafe(t *testing.T) {
	with := func(d machine.Disk) *node { return &node{facts: machine.Facts{Disk: d}} }
	fixed := with(machine.Disk{FindsBothNameHashes: true})
	arm := with(machine.Disk{HasOneNameHash: true})
	faulty := with(machine.Disk{})
	for name, c := range map[string]struct {
		nodes []*node
		want  bool
	}{
		"all have the fix":            {[]*node{fixed, fixed}, true},
		"all have one hash":           {[]*node{arm, arm}, true},
		"one lacks the fix":           {[]*node{fixed, faulty}, false},
		"fsck on x86 would spoil arm": {[]*node{fixed, arm}, false},
	} {
		if isIndexSafe(c.nodes) != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
}
