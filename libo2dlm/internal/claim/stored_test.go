// SPDX-License-Identifier: Apache-2.0

package claim

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/testutil/stored"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// TestStoredMarks: programs with different versions of the library must look for marks at the same offsets.
func TestStoredMarks(t *testing.T) {
	var name lockfd.Name
	copy(name[:], "backup")
	at := lockfd.OffsetOf(&name)
	slot := slotOf(at)
	got := fmt.Sprintf("blanket %d\nmember %d\nrequest %d\nuse %d\nticket %d\nhint %d\n", blanketField, domainSlot+dlmfs.UseField,
		slot+dlmfs.RequestField, slot+dlmfs.UseField, slot+dlmfs.TicketField, hintField(at, 1))
	if want := stored.Read(t, "2c7083c/marks"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
