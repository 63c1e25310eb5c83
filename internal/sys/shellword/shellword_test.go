// SPDX-License-Identifier: Apache-2.0

package shellword

import (
	"os/exec"
	"strings"
	"testing"
)

// TestRoundTrip checks that the shell reads each byte back, at the start of a word and inside it.
func TestRoundTrip(t *testing.T) {
	script, want := `printf '<%s>' `+Quote(""), "<>"
	for b := 1; b < 256; b++ {
		for _, form := range []string{"%", "%a", "a%b%"} {
			word := strings.ReplaceAll(form, "%", string([]byte{byte(b)}))
			script += " " + Quote(word)
			want += "<" + word + ">"
		}
	}
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir = t.TempDir()
	if got, err := cmd.Output(); err != nil || string(got) != want {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}
