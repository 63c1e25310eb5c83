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

// declaringFolders returns, for the name of each function and type, the folders that declare it.
func declaringFolders(t *testing.T) map[string][]string {
	t.Helper()
	declared := map[string][]string{}
	declaration := regexp.MustCompile(`(?m)^(?:func|type) (?:\([^)]*\) )?(\w+)`)
	for _, file := range goFiles(t) {
		for _, m := range declaration.FindAllStringSubmatch(textOf(t, file), -1) {
			declared[m[1]] = append(declared[m[1]], filepath.Dir(file))
		}
	}
	return declared
}

// TestNamedTestsExist: the tests exist that the map of the code, the lists that it links, and the tests' README name.
func TestNamedTestsExist(t *testing.T) {
	declared := declaringFolders(t)
	// Skip names after "^". They are placeholders in patterns for -run.
	testName := regexp.MustCompile(`(?:(\w+)\.|[^^\w])(Test[A-Z]\w+)`)
	for _, file := range []string{"docs/architecture.md", "libo2cb/heartbeat/doc.go", jobList, "tests/README.md"} {
		for _, m := range testName.FindAllStringSubmatch(textOf(t, file), -1) {
			pkg, test := m[1], m[2]
			isNamed := func(folder string) bool { return pkg == "" || filepath.Base(folder) == pkg }
			if !slices.ContainsFunc(declared[test], isNamed) {
				t.Errorf("%s names the test %s, which does not exist", file, strings.TrimPrefix(pkg+"."+test, "."))
			}
		}
	}
}

// TestTutorial: tests/README.md shows its example as it runs.
func TestTutorial(t *testing.T) {
	const file = "tests/docs/tutorial/tutorial_test.go"
	if !strings.Contains(textOf(t, "tests/README.md"), "```go\n"+textOf(t, file)+"```\n") {
		t.Errorf("the example in tests/README.md differs from %s; copy the whole file into the page", file)
	}
}

// TestArchitecture: the paths and entry points that the map of the code names exist, and it names each library package.
func TestArchitecture(t *testing.T) {
	page := textOf(t, "docs/architecture.md")
	declared := declaringFolders(t)
	for _, m := range regexp.MustCompile("`((?:o2cb_ctl|init|libo2cb|libo2dlm|internal|tests|docs)/[\\w./]+)`").FindAllStringSubmatch(page, -1) {
		if _, err := os.Stat(root + m[1]); err != nil {
			t.Errorf("the path %s does not exist", m[1])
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
