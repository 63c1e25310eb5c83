// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// TestBaselineIsOfLastRelease: the tests of the API and the upgrade tests compare with the same release.
func TestBaselineIsOfLastRelease(t *testing.T) {
	names, err := repo.Releases()
	if err != nil {
		t.Fatal(err)
	}
	last := names[len(names)-1]
	if !strings.Contains(textOf(t, "tests/tree/"+baseline+"/libo2dlm.go"), "generated from "+last+" by") {
		t.Errorf("tests/releases ends with %s, but the baseline is of another release; type make baseline RELEASE=%[1]s", last)
	}
}
