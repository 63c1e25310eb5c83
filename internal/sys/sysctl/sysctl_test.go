// SPDX-License-Identifier: Apache-2.0

package sysctl

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// machine returns a root with some files, given as names and texts.
func machine(t *testing.T, files ...string) string {
	root := t.TempDir()
	for file := range slices.Chunk(files, 2) {
		path := filepath.Join(root, file[0])
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(file[1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestForSendBuffer(t *testing.T) {
	for _, c := range []struct{ name, running, want string }{
		{BufferSizes, "4096\t16384\t4194304\n", "4096 2097152 4194304"},
		{BufferSizes, "8192 65536 16777216", "8192 2097152 16777216"},
		{BufferSizes, "4096 16384 131072", "4096 2097152 2097152"},
		{BufferSizes, "4096 2097152 4194304", ""},
		{BufferSizes, "4096 8388608 8388608", ""},
		{BufferSizes, "", ""},
		{UnsentLimit, "16384\n", "2097152"},
		{UnsentLimit, "4294967295\n", ""},
		{UnsentLimit, "-1\n", ""}, // as old kernels print it
	} {
		if got := ForSendBuffer(machine(t, Path("", c.name), c.running))[c.name]; got != c.want {
			t.Errorf("%s=%q becomes %q, want %q", c.name, c.running, got, c.want)
		}
	}
}

// TestCommand: no other file may undo the setting at the next boot.
func TestCommand(t *testing.T) {
	const line = "kernel.panic = 0\n"
	for want, files := range map[string][]string{
		"echo kernel.panic=30 >>" + File:                      {commandLine, "panic=0", "/etc/sysctl.conf", line, "/run/systemd/system/a.service", ""},
		"echo kernel.panic=30 >>/etc/sysctl.d/90-a.conf":      {File, line, "/etc/sysctl.d/90-a.conf", line, "/usr/lib/sysctl.d/50-b.conf", line},
		"echo kernel.panic=30 >>/etc/sysctl.d/50-b_o2cb.conf": {File, line, "/usr/lib/sysctl.d/50-b.conf", line},
		"(echo; echo kernel.panic=30) >>/etc/sysctl.conf":     {"/etc/sysctl.conf", line + "# no newline"},
	} {
		if got := Command(machine(t, files...), "kernel.panic", "30"); got != want+" && sysctl -w kernel.panic=30" {
			t.Errorf("with %q the command is %s, want %s", files, got, want)
		}
	}
}
