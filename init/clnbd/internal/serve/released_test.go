// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"os"
	"syscall"
	"testing"
)

// TestReleasedFlushFailure: a stop reads the log of a server that may be from before an upgrade. Never change the
// released line.
func TestReleasedFlushFailure(t *testing.T) {
	const released = "writes in the cache are lost: flush /dev/sdb: input/output error; repair the disk, start the server, and check the file system"
	files := filesOf(t.TempDir(), "data")
	for _, line := range []string{released, finalFlushFailure("/dev/sdb", syscall.EIO).Error()} {
		if err := os.WriteFile(files.path(".log"), []byte("a warning\n"+line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := files.finalFlushError(); err == nil || err.Error() != line {
			t.Errorf("after %q, a stop reports %v", line, err)
		}
	}
}
