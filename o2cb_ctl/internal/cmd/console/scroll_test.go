// SPDX-License-Identifier: Apache-2.0

package console

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

func TestEveryLineCanBeReached(t *testing.T) {
	for _, height := range []int{12, 24} {
		for _, keys := range [][2]string{{"down", "up"}, {" ", "b"}} {
			m, _ := shown(t)
			for i := range 40 {
				m.now.locks = append(m.now.locks, line{fmt.Sprintf("jobs/lock%02d", i), "-", "-"})
			}
			m.Update(tea.WindowSizeMsg{Width: 80, Height: height})
			var seen strings.Builder
			for range 100 {
				seen.WriteString(ansi.Strip(m.text()))
				press(m, keys[0])
			}
			body, _ := m.body()
			for _, l := range body {
				if l = ansi.Strip(l); l != "" && !strings.Contains(seen.String(), l[1:]) {
					t.Errorf("%d lines, key %q: never shown: %s", height, keys[0], l)
				}
			}
			press(m, slices.Repeat(keys[1:], 100)...)
			if !strings.Contains(m.text(), "NODE") {
				t.Errorf("%d lines: %q does not lead back to the top:\n%s", height, keys[1], m.text())
			}
		}
	}
}

func TestLocksOfClinit(t *testing.T) {
	m, _ := shown(t)
	m.now.locks, m.now.clinitLocks = inspectLocks(libo2cb.LockReport{Domains: []usage.LockDomain{
		{Name: "clinit", Resources: []usage.LockResource{{Name: "g.web"}}},
		{Name: "clinit2", Resources: []usage.LockResource{{Name: "nightly"}}},
	}})
	for _, want := range []bool{false, true, false} {
		if text := m.text(); strings.Contains(text, "clinit/g.web") != want || !strings.Contains(text, "clinit2/nightly") {
			t.Errorf("the locks of clinit should be shown: %v\n%s", want, text)
		}
		press(m, "L")
	}
}
