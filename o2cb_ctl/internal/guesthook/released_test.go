// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"os"
	"regexp"
	"testing"
)

// TestPackageKnowsTheScript: the removal of the Debian package recognises the hook, also one of a released version.
func TestPackageKnowsTheScript(t *testing.T) {
	const released = "#!/bin/sh\n# Written by \"o2cb_ctl libvirt enable\". To remove it: o2cb_ctl libvirt disable\n"
	postrm, err := os.ReadFile("../../../vendor-scripts/deb/postrm")
	if err != nil {
		t.Fatal(err)
	}
	grep := regexp.MustCompile(`has_hook\(\) \{ grep -qs '([^']+)'`).FindSubmatch(postrm)
	if grep == nil {
		t.Fatal("postrm has no function has_hook")
	}
	for _, text := range []string{released, string(script("/usr/sbin/o2cb_ctl"))} {
		if !regexp.MustCompile("(?m)" + string(grep[1])).MatchString(text) {
			t.Errorf("postrm looks for %s, and does not find it in\n%s", grep[1], text)
		}
	}
}
