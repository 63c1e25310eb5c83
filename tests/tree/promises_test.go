// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// TestPromises compares testdata/promises.txt with docs/security.md and with the tests. Each item of a list on the page
// needs a quotation in the file, and each quotation needs a test.
func TestPromises(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	unwrap := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	page := read(repo.Path("docs/security.md"))
	var quotes []string
	for _, entry := range regexp.MustCompile(`(?m)^\t([^\t].*)\n((?:\t\t.*\n)*)`).FindAllStringSubmatch(read("testdata/promises.txt"), -1) {
		quote, tests := entry[1], entry[2]
		if quotes = append(quotes, quote); !strings.Contains(unwrap(page), quote) {
			t.Errorf("docs/security.md does not say %q; correct tests/tree/testdata/promises.txt", quote)
		}
		if tests == "" {
			t.Errorf("%q has no test", quote)
		}
		for line := range strings.Lines(tests) {
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "no promise: ") {
				continue
			}
			dir, name, _ := strings.Cut(line, ".")
			files, _ := filepath.Glob(repo.Path(dir, "*_test.go")) // a bad pattern finds no test
			if !slices.ContainsFunc(files, func(file string) bool { return strings.Contains(read(file), "\nfunc "+name+"(") }) {
				t.Errorf("%q: %s has no %s", quote, dir, name)
			}
		}
	}
	for _, item := range regexp.MustCompile(`(?m)^- .*(\n  .*)*`).FindAllString(page, -1) {
		if !slices.ContainsFunc(quotes, func(quote string) bool { return strings.Contains(unwrap(item), quote) }) {
			t.Errorf("tests/tree/testdata/promises.txt names no test for:\n%s", item)
		}
	}
}
