// SPDX-License-Identifier: Apache-2.0

package hblist

import (
	"os"
	"strings"
	"testing"
)

func TestLabelIsEscaped(t *testing.T) {
	for _, name := range []string{"LABEL=R&D", `LABEL=R\x26D`} {
		if got := parseName(name); got != (Entry{Device: `/dev/disk/by-label/R\x26D`}) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestListIsNotTruncated(t *testing.T) {
	path := t.TempDir() + "/list"
	if err := os.WriteFile(path, []byte(strings.Repeat("#", maxSize)+"\n/dev/sdb\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(path); err == nil {
		t.Error("a list that is too large was read")
	}
}
