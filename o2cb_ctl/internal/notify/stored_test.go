// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

func TestStoredRecord(t *testing.T) {
	s := restore([]byte(stored.Read(t, "2d6f76d/told")), 0)
	const want = "degraded [node beta] [volume /srv/data] map[group web:web has moved from beta to alpha]"
	if got := fmt.Sprintf("%s %v %v %v", s.Reported.Word, s.Reported.Shared, s.Reported.Own, s.Events); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStoredBoot(t *testing.T) {
	root := t.TempDir()
	stored.Unpack(t, "a765c17/boot", root)
	if id, _ := bootIDs(root); id != "6f1c1d0e-5b7a-4c59-8a3e-2d9f0b4c7e11" {
		t.Errorf("the last boot is %q", id)
	}
}
