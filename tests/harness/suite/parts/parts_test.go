// SPDX-License-Identifier: Apache-2.0

package parts

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
)

// TestSelect: a package gives a part its long tests, except those that a part names.
func TestSelect(t *testing.T) {
	all := []find.Test{
		{Package: "a", Name: "TestShort"}, {Package: "a", Name: "TestLong", Soaks: true},
		{Package: "a", Name: "TestSpeed", Soaks: true}, {Package: "b", Name: "TestSpeed"},
	}
	table := Table{{Packages: []string{"a"}}, {Tests: []string{"*.TestSp*"}}}
	for i, want := range []string{"[a.TestLong]", "[a.TestSpeed b.TestSpeed]"} {
		if got := fmt.Sprint(table.Select(table[i], all)); got != want {
			t.Errorf("%+v runs %s, want %s", table[i], got, want)
		}
	}
}
