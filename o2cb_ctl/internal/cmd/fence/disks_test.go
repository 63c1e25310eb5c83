// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

func TestProblemNamesDiskOnce(t *testing.T) {
	var out strings.Builder
	err := printDisks(&out, []fence.Disk{{Name: "vda", Problem: "vda has no persistent reservations"}})
	if err != nil || !strings.HasSuffix(out.String(), "\nvda: has no persistent reservations\n") {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
