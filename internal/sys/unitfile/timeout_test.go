// SPDX-License-Identifier: Apache-2.0

package unitfile

import (
	"testing"
	"time"
)

func FuzzParseTimeout(f *testing.F) {
	for text, want := range map[string]time.Duration{
		"90": 90 * time.Second, "1min 30s": 90 * time.Second, "1.5 m": 90 * time.Second, "1h500ms": time.Hour + time.Second/2,
		"0": NoTimeout, "infinity": NoTimeout, "9999y": NoTimeout, "": 0, "5 Min": 0, "-1": 0, "1.2.3": 0,
	} {
		if got, _ := ParseTimeout(text); got != want {
			f.Errorf("%q: %v, want %v", text, got, want)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, ok := ParseTimeout(text); ok != (got > 0) {
			t.Errorf("%q: %v, %v", text, got, ok)
		}
	})
}
