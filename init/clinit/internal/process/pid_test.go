// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestPIDFileOfOtherNamespace(t *testing.T) {
	self, err := identify(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	path, old := filepath.Join(t.TempDir(), "pid"), fmt.Sprint(self.pid, self.start)
	for text, want := range map[string]bool{self.String(): true, old: true, old + " pid:[1]": false} {
		if err := writeFile(path, text); err != nil {
			t.Fatal(err)
		}
		if m, err := readMain(path); err != nil || m.alive() != want || session(m).valid() && !want {
			t.Errorf("%q: %+v, %v", text, m, err)
		}
	}
}
