// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// Short stanzas are searched and long ones have an index. In both, the last value counts.
func TestLastValueCountsInStanzasOfAnyLength(t *testing.T) {
	for repeats := range 2 * shortStanza {
		f, _ := Parse("f", []byte("cluster:\n\tnode_count = 0\n"+strings.Repeat("\tname = old\n", repeats)+"\tname = web\n"))
		if c := f.Cluster("web"); c == nil || c.HeartbeatMode != "local" {
			t.Errorf("after %d other names: %v", repeats, f.Clusters())
		}
	}
}

func TestMaxAttributes(t *testing.T) {
	for _, kind := range stanzaNames() {
		if n := len(attributeNames(kind)); n > maxAttributes {
			t.Errorf("a %s stanza has %d attributes, and maxAttributes is %d", kind, n, maxAttributes)
		}
	}
}

// Text from a web page can have an empty line after each line. One round of fixes must repair it.
func TestAllGapsAreReported(t *testing.T) {
	spaced := strings.ReplaceAll(fixture.Config, "\n", "\n\n")
	_, findings := Parse("f", []byte(spaced))
	lines := strings.Split(spaced, "\n")
	for _, f := range slices.Backward(findings) {
		if f.Code != CodeSyntaxOutside || !strings.HasPrefix(f.Mend, "remove the empty line above it") {
			t.Fatal(f)
		}
		lines = slices.Delete(lines, f.Line-2, f.Line-1)
	}
	repaired := strings.Join(lines, "\n")
	if _, left := Parse("f", []byte(repaired)); len(left) > 0 {
		t.Errorf("%v\n%s", left, repaired)
	}
}
