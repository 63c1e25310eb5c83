// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestWholeFiles: no file has the marks of a merge that was not finished, and a shell can read
// each script.
func TestWholeFiles(t *testing.T) {
	scripts := 0
	for _, file := range allFiles(t) {
		path := filepath.Join(root, file)
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte("\n<<<<<<< ")) || bytes.HasPrefix(text, []byte("<<<<<<< ")) {
			t.Errorf("%s has an unfinished merge", file)
		}
		if !bytes.HasPrefix(text, []byte("#!/bin/sh")) {
			continue
		}
		scripts++
		if out, err := exec.Command("sh", "-n", path).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	}
	if scripts < 5 {
		t.Errorf("only %d scripts", scripts)
	}
}

// TestInstallKeepsLinks: install -D of uutils 0.7 and 0.8 replaces a symbolic link to the folder with an empty folder.
func TestInstallKeepsLinks(t *testing.T) {
	for _, script := range []string{"vendor-scripts/install", "vendor-scripts/deb/postinst", "vendor-scripts/deb/postrm"} {
		if strings.Contains(textOf(t, script), "install -D") {
			t.Errorf("%s has install -D: use mkdir -p, and install without that option", script)
		}
	}
}
