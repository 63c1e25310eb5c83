// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestArchitecture: the paths, entry points and tests that the map of the code names exist, and it names each library package.
func TestArchitecture(t *testing.T) {
	page, declared := textOf(t, "docs/architecture.md"), map[string][]string{} // by name, the folders
	declaration := regexp.MustCompile(`(?m)^(?:func|type) (?:\([^)]*\) )?(\w+)`)
	for _, file := range goFiles(t) {
		for _, m := range declaration.FindAllStringSubmatch(textOf(t, file), -1) {
			declared[m[1]] = append(declared[m[1]], filepath.Dir(file))
		}
	}
	for _, m := range regexp.MustCompile("`((?:o2cb_ctl|init|libo2cb|libo2dlm|internal|tests|docs)/[\\w./]+)`").FindAllStringSubmatch(page, -1) {
		if _, err := os.Stat(root + m[1]); err != nil {
			t.Errorf("the path %s does not exist", m[1])
		}
	}
	for _, m := range regexp.MustCompile("`(?:(\\w+)\\.)?(Test\\w+)`").FindAllStringSubmatch(page, -1) {
		if !slices.ContainsFunc(declared[m[2]], func(folder string) bool { return m[1] == "" || filepath.Base(folder) == m[1] }) {
			t.Errorf("the test %s does not exist", m[0])
		}
	}
	subjects := regexp.MustCompile("(?m)^\\|[^|]+\\| `([^`]+)`[^|]*\\| `(\\w+)` \\| `[^`]+` \\|$").FindAllStringSubmatch(page, -1)
	if len(subjects) < 20 {
		t.Errorf("only %d subjects", len(subjects))
	}
	for _, m := range subjects {
		if !slices.Contains(declared[m[2]], m[1]) {
			t.Errorf("%s does not declare the entry point %s", m[1], m[2])
		}
	}
	for _, parent := range []string{"internal", "internal/message", "internal/mounts", "internal/nbd", "internal/sys",
		"internal/testutil", "libo2cb", "o2cb_ctl/internal"} {
		entries, err := os.ReadDir(root + parent)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if folder := parent + "/" + e.Name(); e.IsDir() && e.Name() != "testdata" && !strings.Contains(page, "`"+folder) {
				t.Errorf("docs/architecture.md does not name %s", folder)
			}
		}
	}
}
