// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// If the supervisor does not start, the init script names the log. It must not call clnbd start, which advises the script.
func TestInitScriptNamesLog(t *testing.T) {
	text, err := os.ReadFile("../sysv/clnbd")
	if err != nil {
		t.Fatal(err)
	}
	program := t.TempDir() + "/clnbd"
	if err := os.WriteFile(program, []byte("#!/bin/sh\n[ $1 = check ] || { echo advice; exit 3; }\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	script := strings.NewReplacer("/usr/sbin/clnbd", program, "/usr/local/sbin/clnbd", program, "/etc/clnbd.conf", program,
		"/var/log/clnbd.log", os.DevNull, "sleep 1", ":").Replace(string(text))
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script, "clnbd", "start")
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 3 || string(out) != "clnbd: the supervisor has not started, see "+os.DevNull+"\n" {
		t.Errorf("%v: %s", err, out)
	}
}
