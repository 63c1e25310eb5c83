// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"os"
	"path/filepath"
	"testing"
)

// TestSparesAfterUpgrade: a supervisor that follows one without spare files reserves room for its next start, and
// for the next reconnect of each adopted disk.
func TestSparesAfterUpgrade(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.end()
	pools := []string{"data.disk.spare", "supervisor.spare"}
	for _, pool := range pools {
		if err := os.RemoveAll(filepath.Join(b.config.Dir, pool)); err != nil {
			t.Fatal(err)
		}
	}
	b.run()
	for _, pool := range pools {
		if files, err := os.ReadDir(filepath.Join(b.config.Dir, pool)); len(files) == 0 {
			t.Errorf("%s has no files: %v", pool, err)
		}
	}
}
