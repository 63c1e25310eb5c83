// SPDX-License-Identifier: Apache-2.0

package kernelfault

import (
	"os"
	"path/filepath"
	"testing"
)

// A fault that needs no special circumstance is reported for every cluster, but not on a guess.
func TestFaultOfStableSeries(t *testing.T) {
	for release, want := range map[string]int{
		"6.1.112": 0, "6.1.113": 1, "6.1.119": 1, "6.1.120": 0, "6.6.55": 1, "6.12.4": 1, "6.12.5": 0, "6.13.0": 0, "5.3.9": 1, "5.3.14": 0,
		"6.8.12-4-pve": 0, "6.1.0-27-amd64": 0, "7.2.7": 0,
	} {
		root := t.TempDir()
		if err := os.MkdirAll(filepath.Join(root, "proc/sys/kernel"), 0o755); err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{"proc/sys/kernel/osrelease", "proc/version"} {
			if err := os.WriteFile(filepath.Join(root, file), []byte(release+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if faults, err := Concerning(root); err != nil || len(faults) != want {
			t.Errorf("%s has %v, %v; want %d faults", release, faults, err, want)
		}
	}
}

func TestProgramFaults(t *testing.T) {
	for release, want := range map[string]int{"6.1.197": 0, "6.12.113": 0, "6.18.5": 0, "6.19.0": 1, "7.0.0-14-generic": 1, "7.2.7": 1} {
		k, err := Identify(release, "", "")
		if faults := k.ProgramFaults(); err != nil || len(faults) != want {
			t.Errorf("%s has %v, %v; want %d faults", release, faults, err, want)
		}
	}
}
