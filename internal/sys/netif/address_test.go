// SPDX-License-Identifier: Apache-2.0

package netif

import (
	"fmt"
	"net"
	"slices"
	"testing"
)

func TestAgreesWithPackageNet(t *testing.T) {
	all, err := ByIndex()
	if err != nil {
		t.Fatal(err)
	}
	loopback, err := net.InterfaceByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	if want, err := loopback.Addrs(); err != nil || fmt.Sprint(all[loopback.Index]) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v (%v)", all[loopback.Index], want, err)
	}
}

// TestComplete: a long listing counts only if the next one confirms it. A short one is read once.
func TestComplete(t *testing.T) {
	removed, skipped, last := entry{index: 1}, entry{index: 2}, entry{index: 3}
	want := []entry{skipped, last}
	long := listing{entries: want, inParts: true}
	for name, answers := range map[string][]listing{
		"short":       {{entries: want}},
		"flagged":     {{entries: []entry{removed, last}, inParts: true, interrupted: true}, long, long},
		"not flagged": {{entries: []entry{removed, last}, inParts: true}, long, long},
	} {
		got, err := complete(func() (listing, error) {
			next := answers[0]
			answers = answers[1:]
			return next, nil
		})
		if err != nil || !slices.Equal(got, want) || len(answers) > 0 {
			t.Errorf("%s: %v, %v, with %d answers left", name, got, err, len(answers))
		}
	}
}
