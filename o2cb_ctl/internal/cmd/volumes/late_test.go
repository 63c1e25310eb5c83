// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
)

// TestMountOfOtherType: a line that leaves the type to its disk needs no late mount once that disk is mounted.
func TestMountOfOtherType(t *testing.T) {
	for types, want := range map[string]bool{"auto": true, "ocfs2,proc": true, "ocfs2,ext4": false, "ocfs2": false} {
		if got := isMounted(fstab.Line{Type: types}, "/proc"); got != want {
			t.Errorf("%s: got %v, want %v", types, got, want)
		}
	}
	auto := fstab.Line{Type: "auto"}
	if isMounted(auto, t.TempDir()) || allowsType(auto, "autofs") {
		t.Error("a plain folder or the trigger of an automount counts as mounted")
	}
}
