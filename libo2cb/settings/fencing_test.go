// SPDX-License-Identifier: Apache-2.0

package settings

import "testing"

// TestFencingValues: an unknown word is a warning, and neither reserves a disk nor resets a machine.
func TestFencingValues(t *testing.T) {
	for _, test := range []struct {
		variable string
		values   []string
		want     Settings
		known    bool
	}{
		{StorageFencing, []string{"true", "yes", "On", "TRUE", "1", `" yes "`}, Settings{StorageFencing: true}, true},
		{StorageFencing, []string{"false", "No", "off", "0", "", "''"}, Settings{}, true},
		{StorageFencing, []string{"ture", "y", "2", "scsi"}, Settings{}, false},
		{FenceRestart, []string{"true", "Yes"}, Settings{FenceRestart: true}, true},
		{FenceRestart, []string{"false", ""}, Settings{}, true},
		{FenceRestart, []string{"ture", "60", "always"}, Settings{}, false},
		{IfDeclaredDead, []string{"reset", "Reset", "'RESET '"}, Settings{IfDeclaredDead: Reset}, true},
		{IfDeclaredDead, []string{"warn", "WARN"}, Settings{IfDeclaredDead: Warn}, true},
		{IfDeclaredDead, []string{""}, Settings{}, true},
		{IfDeclaredDead, []string{"rest", "panic", "true"}, Settings{IfDeclaredDead: Warn}, false},
		{FenceAfter, []string{"10", "10s", "10S", "' 10 s'"}, Settings{FenceAfter: "10"}, true},
		{FenceAfter, []string{"3"}, Settings{FenceAfter: "3"}, true},
		{FenceAfter, []string{"600"}, Settings{FenceAfter: "600"}, true},
		{FenceAfter, []string{"never", "Never"}, Settings{FenceAfter: Never}, true},
		{FenceAfter, []string{"dry-run", "DRY-RUN"}, Settings{FenceAfter: DryRun}, true},
		{FenceAfter, []string{""}, Settings{}, true},
		{FenceAfter, []string{"0", "2", "601", "-5", "+5", "010", "3.5", "5m", "10ms", "s", "off", "nevr", "99999999999999999999"}, Settings{FenceAfter: DryRun}, false},
	} {
		for _, value := range test.values {
			line := test.variable + "=" + value
			for _, text := range []string{line, line + "\n", line + "\r\n", "\ufeff" + line + "\n", "export " + line + " # why\n"} {
				s, findings := Parse("o2cb", []byte(text))
				reported := false
				for _, f := range findings {
					reported = reported || f.Code == CodeFencingValue
				}
				if s.StorageFencing != test.want.StorageFencing || s.IfDeclaredDead != test.want.IfDeclaredDead || s.FenceAfter != test.want.FenceAfter ||
					s.FenceRestart != test.want.FenceRestart || reported == test.known {
					t.Errorf("%q: %+v, %v", text, s, findings)
				}
			}
			if test.known {
				continue
			}
			if _, findings := Parse("o2cb", []byte(line)); findings.Err() != nil {
				t.Errorf("%s keeps the cluster from starting: %v", line, findings)
			}
			if (Change{test.variable, value}).Check() == nil {
				t.Errorf("%s can be set on purpose", line)
			}
		}
	}
}

// TestGarbledFenceAfter: a line that fails to switch automatic fencing off does not leave it on.
func TestGarbledFenceAfter(t *testing.T) {
	for text, want := range map[string]string{
		"O2CB_FENCE_AFTR=never":                      DryRun,
		"o2cb_fence_after=never":                     DryRun,
		"O2CB_FENCE_AFTER=\nO2CB_FENCEAFTER=never":   DryRun,
		"O2CB_FENCE_AFTER = never":                   Never,
		"O2CB_FENCE_AFTER=dry run":                   DryRun,
		"O2CB_FENCE_AFTER=$X":                        DryRun,
		"O2CB_FENCE_AFTR=never\nO2CB_FENCE_AFTER=10": "10",
		"#O2CB_FENCE_AFTER=never":                    "",
		"O2CB_FENCE_METOD=panic":                     "",
	} {
		if s, _ := Parse("o2cb", []byte(text)); s.FenceAfter != want {
			t.Errorf("%q: %q, want %q", text, s.FenceAfter, want)
		}
	}
}

func TestFenceAfterAsAnswer(t *testing.T) {
	for text, want := range map[string]string{"fence_after = 10": "10", "fence_after = 'never'": Never} {
		if a, findings := ReadAnswers("answers", []byte(text)); len(findings) > 0 || *a.FenceAfter != want {
			t.Errorf("%s: %v, %v", text, a.Changes(), findings)
		}
	}
	if _, findings := ReadAnswers("answers", []byte("fence_after = 0")); findings.Err() == nil {
		t.Error("0 seconds are accepted")
	}
}
