// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/procfs"
)

// TestStopOrder writes a mount as DEVICE:PATH, in the order in which they were made.
func TestStopOrder(t *testing.T) {
	order := stopOrder{
		{name: "P", device: "private", nodes: 1},
		{name: "A", device: "a", nodes: 3},
		{name: "B", device: "b", nodes: 3},
	}
	for mounted, want := range map[string]string{
		"private:/p a:/a b:/b":         "/p P /b /a",
		"a:/a private:/p b:/b":         "/p P /b /a",
		"a:/a b:/b":                    "P /b /a",
		"a:/a private:/a/p":            "/a/p P /a",
		"private:/p a:/p/a":            "/p/a /p",
		"b:/b private:/p a:/p/a":       "/p/a /p P /b",
		"unknown:/u private:/p a:/a":   "/p P /a A B /u",
		"private:/p private:/q a:/q/a": "/p /q/a /q",
	} {
		var mounts []procfs.Mount
		for word := range strings.FieldsSeq(mounted) {
			device, target, _ := strings.Cut(word, ":")
			mounts = append(mounts, procfs.Mount{Device: device, Target: target})
		}
		var steps []string
		for len(mounts) > 0 {
			next := nextToUnmount(order.leastShared(mounts))
			for _, region := range order.before(next, mounts) {
				if !slices.Contains(steps, region) {
					steps = append(steps, region)
				}
			}
			steps = append(steps, next.Target)
			mounts = slices.DeleteFunc(mounts, func(m procfs.Mount) bool { return m.Target == next.Target })
		}
		if got := strings.Join(steps, " "); got != want {
			t.Errorf("%s: %s, want %s", mounted, got, want)
		}
	}
}
