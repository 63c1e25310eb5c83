// SPDX-License-Identifier: Apache-2.0

package unitfile

import (
	"os"
	"path/filepath"
	"testing"
)

func TestByteOrderMark(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, ConfigDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "echo.socket"), []byte("\ufeff[Socket]\r\nAccept=yes\r\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if !Read(root, "echo.socket").IsTrue("Socket.Accept") {
		t.Error("the first section is lost")
	}
}
