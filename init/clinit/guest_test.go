// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

const guestTable = ":::guest:vm1=/srv/vm1.xml\n"

// TestGuestLevels: only the word stop shuts a guest down.
func TestGuestLevels(t *testing.T) {
	table, _ := cltab.Parse("cltab", guestTable)
	for _, level := range []string{"run", "stop", "migrate", "pause", "suspend", "reboot", "console", "test", "0"} {
		if notice, err := checkLevel("vm1", table.Lines, level); notice != "" || (err == nil) != (level == "run" || level == "stop") {
			t.Errorf("%s: %q, %v", level, notice, err)
		}
	}
}

func TestDroppedGuests(t *testing.T) {
	old, _ := cltab.Parse("cltab", guestTable+":::guest:off=/srv/off.xml\n")
	for text, refused := range map[string]bool{
		guestTable:                     false,
		":::guest:vm1=/srv/new.xml\n":  false,
		":::guest:vm11=/srv/vm1.xml\n": true,
		":::guest=vm1:/srv/vm1.xml\n":  true,
		"web:a:run,:once:true\n":       true,
		"vm1:a:run,:wait:virsh list\n": true,
	} {
		next, _ := cltab.Parse("cltab", text)
		wrong := droppedGuests(old, next, func(name string) bool { return name == "vm1" }).Errors()
		if !refused && len(wrong) > 0 || refused && (len(wrong) != 1 || !strings.Contains(wrong[0].Mend, "stop vm1")) {
			t.Errorf("%q: %v", text, wrong)
		}
	}
}
