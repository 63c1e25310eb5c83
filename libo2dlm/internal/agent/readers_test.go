// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

func TestBlockedTag(t *testing.T) {
	s, dir := newTestServer(t, t.TempDir())
	lease := strings.Repeat("x", dlmfs.MaxName)
	if !s.inspections.isDue(lease) || s.inspections.isDue(lease) {
		t.Fatal("only the first of two refusals is to be inspected")
	}
	almost := slices.Repeat([]bool{true}, blockedInspections-1)
	results := slices.Concat(almost, []bool{false}, almost, []bool{true, false})
	for i, blocked := range results {
		s.inspections.record(dir, lease, blocked)
		tags, err := dlmfs.BlockedLeases(fmt.Sprint("/proc/self/fd/", dir.FD))
		if want := i == len(results)-2; err != nil || (len(tags) == 1) != want {
			t.Errorf("after %v: tags %q, %v", results[:i+1], tags, err)
		}
	}
}
