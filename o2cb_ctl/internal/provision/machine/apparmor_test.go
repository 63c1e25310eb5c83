// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/lsm"
)

// TestAllowLsblk: the file keeps its lines, and is as before if the profile does not load.
func TestAllowLsblk(t *testing.T) {
	for _, before := range []string{"", "/sys/devices/rbd/** r,\r\n# no line break"} {
		m := Below(t.TempDir())
		if before != "" {
			path := m.path(lsm.LsblkLocalFile)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(before), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		profile := lsm.Lsblk{File: "/etc/apparmor.d/lsblk"}

		m.execute = func(*exec.Cmd) ([]byte, error) { return nil, errors.New("syntax\nerror") }
		failure, err := m.AllowLsblk(t.Context(), profile)
		text, readErr := os.ReadFile(m.path(lsm.LsblkLocalFile))
		if failure != "syntax error" || err != nil || string(text) != before || (readErr == nil) != (before != "") {
			t.Errorf("a failed load returns %q, %v, and leaves %q, %v", failure, err, text, readErr)
		}

		m.execute = func(*exec.Cmd) ([]byte, error) { return nil, nil }
		for range 2 {
			failure, err = m.AllowLsblk(t.Context(), profile)
			text, _ = os.ReadFile(m.path(lsm.LsblkLocalFile))
			hasRule := lsm.AllowsSend(string(text)) && strings.Count(string(text), lsm.SendRule) == 1
			if failure != "" || err != nil || !strings.HasPrefix(string(text), before) || !hasRule {
				t.Errorf("it returns %q, %v, and leaves %q", failure, err, text)
			}
		}
	}
}
