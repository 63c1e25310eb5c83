// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// switchOnByGuide types the section of docs/guide.md that switches storage fencing on.
func (s *site) switchOnByGuide(n *lab.Node) {
	s.Helper()
	page, err := guide.ReadSetup()
	if err != nil {
		s.Fatal(err)
	}
	check := strings.ReplaceAll(page.CheckDisk.Text, "/dev/sdb1", plainDisk)
	if printed := s.expect(n, 0, check, "STATE"); strings.Contains(printed, "unsupported") {
		s.Fatalf("%s would skip storage fencing:\n%s", n.Name(), printed)
	}
	commands, err := guide.Section("docs/fencing.md", "Storage fencing")
	if err != nil || len(commands) != 1 {
		s.Fatalf("got %q and %v, want one command", commands, err)
	}
	s.run(n, commands[0])
}
