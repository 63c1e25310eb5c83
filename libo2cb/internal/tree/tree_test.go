// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"strings"
	"testing"
)

func TestNeitherFormat(t *testing.T) {
	for text, want := range map[string]string{
		"\n// web\n{}":     "neither TOML nor JSON",
		"/* web */ {}":     "neither TOML nor JSON",
		"```json\n{}\n```": "neither TOML nor JSON",
		"name: web":        "not valid TOML",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
