// SPDX-License-Identifier: Apache-2.0

package exports

import (
	"crypto/fips140"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
)

// TestFsidInFIPSMode runs again with fips140=only, which a process can only set at its start.
func TestFsidInFIPSMode(t *testing.T) {
	s, err := settings.Parse("CONF", "nfs", "ADDRESS=192.0.2.9\nEXPORT=/srv/data *(rw)\nSTATE=/srv/state\n")
	if err != nil {
		t.Fatal(err)
	}
	list, err := Parse(s)
	if err != nil {
		t.Fatal(err)
	}
	if options := list.entries[0].allOptions(false); !strings.HasSuffix(options, ",fsid=22867ee4368d23082c39fbb2edc3492b") {
		t.Errorf("the options are %s", options)
	}
	if fips140.Enforced() {
		return
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFsidInFIPSMode$")
	again.Env = append(os.Environ(), "GODEBUG=fips140=only")
	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
