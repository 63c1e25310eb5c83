// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// The script in a checkout uses our program from PATH or from bin, and skips another of that name.
func TestInitScriptOfCheckout(t *testing.T) {
	script, err := os.ReadFile("../init/sysv/o2cb")
	if err != nil {
		t.Fatal(err)
	}
	for _, programs := range []map[string]string{{"path": "o2cb_ctl"}, {"path": "false", "bin": "o2cb_ctl"}} {
		checkout := t.TempDir()
		fixture.Write(t, checkout, map[string]string{"init/sysv/o2cb": string(script)})
		fixture.Write(t, checkout, map[string]string{"o2cb_ctl/main.go": ""})
		for dir, name := range programs {
			program, err := exec.LookPath(name)
			if err != nil {
				t.Fatal(err)
			}
			fixture.Link(t, checkout, map[string]string{dir + "/o2cb_ctl": program})
		}
		cmd := exec.CommandContext(t.Context(), "sh", "init/sysv/o2cb", "status", "--help")
		cmd.Dir, cmd.Env = checkout, append(os.Environ(), "PATH="+filepath.Join(checkout, "path"))
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "o2cb_ctl service") {
			t.Errorf("with %v: %v: %s", programs, err, out)
		}
	}
}
