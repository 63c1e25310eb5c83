// SPDX-License-Identifier: Apache-2.0

package child

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestReaderOfNothing(t *testing.T) {
	if cmd, err := TurnReader("no-such-device", "R"); err == nil {
		t.Errorf("a command for no device: %v", cmd)
	}
}

func TestTurnDirectoryIgnoresTheUmask(t *testing.T) {
	dir := t.TempDir() + "/o2cb"
	defer unix.Umask(unix.Umask(0o077))
	for range 2 {
		if err := makePublic(dir); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("%+v, %v; want mode 0755", info, err)
	}
}
