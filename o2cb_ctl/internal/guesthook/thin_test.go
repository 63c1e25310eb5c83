// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestThinImages(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"thin", "cached"} {
		w.must(os.Truncate(w.image(name), 1<<20))
	}
	if !hasHole(w.image("thin")) {
		t.Skip("the file system of the temporary directory does not report holes")
	}
	w.write(w.image("full"), strings.Repeat("x", 1<<16))
	const direct = "<driver cache='none'/>"
	m := w.machine("alpha")
	m.launch(w.guest(1, w.disk("thin", direct), w.disk("full", direct), w.disk("cached", "<driver cache='writeback'/>")))
	s, err := m.Survey(t.Context())
	w.must(err)
	if want := []string{w.image("thin")}; !slices.Equal(s.Thin, want) {
		t.Errorf("thin images: %q, want %q", s.Thin, want)
	}
	if got := fmt.Sprint(s.findings(nil)); !strings.Contains(got, "cache='writeback'") {
		t.Errorf("doctor: %s", got)
	}
}
