// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

func TestBootLabelIsEscaped(t *testing.T) {
	for _, entry := range []string{"LABEL=R&D", `LABEL=R\x26D`} {
		if got, err := bootTarget(entry); err != nil || !reflect.DeepEqual(got, DeviceTarget(`/dev/disk/by-label/R\x26D`)) {
			t.Errorf("%s: %v, %v", entry, got, err)
		}
	}
}

func TestBootListIsNotTruncated(t *testing.T) {
	path := t.TempDir() + "/list"
	if err := os.WriteFile(path, []byte(strings.Repeat("#", maxBootHeartbeats)+"\n/dev/sdb\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if targets, _, err := ReadBootHeartbeats(path); err == nil {
		t.Errorf("read as %v", targets)
	}
}
