// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"encoding/json"
	"testing"
)

// TestFindingPosition: a finding has one place, in whichever of its fields a program has set it.
func TestFindingPosition(t *testing.T) {
	rest := Finding{Severity: SeverityError, Code: "x", Found: "found", Expected: "expected", Mend: "fix"}
	byFields, byPos := rest, rest
	byFields.File, byFields.Line, byFields.Column = "FILE", 3, 4
	byPos.Pos = Pos{File: "FILE", Line: 3, Column: 4}
	want := Violation{Severity: SeverityError, Code: "x", Found: "found", Expected: "expected", Mend: "fix"}.At("FILE", 3, 4)
	for name, f := range map[string]Finding{"fields": byFields, "Pos": byPos, "At": want} {
		if got := f.String(); got != "FILE:3:4: error: found; expected expected; fix: fix [x]" {
			t.Errorf("%s: %s", name, got)
		}
		text, err := json.Marshal(f)
		if err != nil {
			t.Fatal(err)
		}
		var read Finding
		if err := json.Unmarshal(text, &read); err != nil || read != want {
			t.Errorf("%s: %s reads as %+v, %v", name, text, read, err)
		}
	}
}
