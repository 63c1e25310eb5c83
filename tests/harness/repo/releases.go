// SPDX-License-Identifier: Apache-2.0

package repo

import (
	"errors"
	"os"
	"strings"
)

// Releases returns the tags and commits in tests/releases, oldest first. There is at least one.
func Releases() ([]string, error) {
	text, err := os.ReadFile(Path("tests/releases"))
	if err != nil {
		return nil, err
	}
	var names []string
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		names = append(names, strings.Fields(line)...)
	}
	if len(names) == 0 {
		return nil, errors.New("tests/releases names no release")
	}
	return names, nil
}
