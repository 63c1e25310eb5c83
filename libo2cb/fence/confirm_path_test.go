// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
)

func TestConfirmNeedsDevice(t *testing.T) {
	mountPoint := t.TempDir()
	for path, want := range map[string]error{
		mountPoint:                           syscall.ENOTBLK,
		filepath.Join(mountPoint, "missing"): syscall.ENOENT,
		"LABEL=data":                         syscall.ENOENT,
	} {
		if err := Confirm(t.Context(), path, nil); !errors.Is(err, want) {
			t.Errorf("Confirm(%q) = %v, want %v", path, err, want)
		}
	}
}
