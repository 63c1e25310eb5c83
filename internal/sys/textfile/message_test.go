// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"strings"
	"testing"
)

func TestExcerpt(t *testing.T) {
	for text, want := range map[string]string{
		"short":                           "short",
		strings.Repeat("x", 60):           strings.Repeat("x", 60),
		strings.Repeat("x", 61):           strings.Repeat("x", 60) + "...",
		strings.Repeat("x", 59) + "äther": strings.Repeat("x", 59) + "...", // no half of a character
	} {
		if got := Excerpt(text); got != want {
			t.Errorf("excerpt of %q: %q, want %q", text, got, want)
		}
	}
}
