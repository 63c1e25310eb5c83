// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"fmt"
	"os"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// Shown returns the words of the command that a page has on an indented line, where Blocks leaves it alone. Such a
// command may ask questions, which the test has to answer. page is a path in the repository, and names are as in
// strings.NewReplacer.
func Shown(page, command string, names ...string) ([]string, error) {
	text, err := os.ReadFile(repo.Path(page))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		if typed, found := strings.CutPrefix(line, "    "); found && strings.HasPrefix(strings.TrimSpace(typed)+" ", command+" ") {
			return strings.Fields(strings.NewReplacer(names...).Replace(typed)), nil
		}
	}
	return nil, fmt.Errorf("%s shows no line that begins with %s", page, command)
}

// Section returns the indented lines of a section of a page, by the section's heading.
func Section(page, heading string) ([]string, error) {
	text, err := os.ReadFile(repo.Path(page))
	if err != nil {
		return nil, err
	}
	_, section, found := strings.Cut(string(text), "\n## "+heading+"\n")
	if !found {
		return nil, fmt.Errorf("%s has no section %s", page, heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	var lines []string
	for line := range strings.Lines(section) {
		if typed, found := strings.CutPrefix(line, "    "); found {
			lines = append(lines, strings.TrimSuffix(typed, "\n"))
		}
	}
	return lines, nil
}
