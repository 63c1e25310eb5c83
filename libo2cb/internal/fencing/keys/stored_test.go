// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"strconv"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

// TestStoredKey: a disk keeps the key of a node through all upgrades. A key that looks foreign is never removed.
func TestStoredKey(t *testing.T) {
	raw, err := strconv.ParseUint(strings.TrimSpace(stored.Read(t, "e525375/key")), 0, 64)
	if err != nil {
		t.Fatal(err)
	}
	own, _ := splitKeys([]uint64{raw}, idOf("web"))
	if keyOf(own, 7) != key(raw) {
		t.Errorf("%#x is not the key of node 7 in the cluster web", raw)
	}
}
