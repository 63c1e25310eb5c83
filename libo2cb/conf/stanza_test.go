// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"strings"
	"testing"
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
