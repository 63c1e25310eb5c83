// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/fixture"
)

const (
	enforced     = "sys/kernel/security/apparmor/profiles"
	usualProfile = "abi <abi/4.0>,\nprofile lsblk /{usr/,}bin/lsblk {\n  include <abstractions/base>\n  include if exists <local/lsblk>\n}\n"
)

func TestFindLsblk(t *testing.T) {
	const local, base = "etc/apparmor.d/local/lsblk", "etc/apparmor.d/abstractions/base.d/site"
	for name, c := range map[string]struct {
		files map[string]string
		warns bool
	}{
		"no rule":              {nil, true},
		"complain mode":        {map[string]string{enforced: "lsblk (complain)\n"}, false},
		"the narrow rule":      {map[string]string{local: "/sys/** r,\r\n  network ( send )  inet stream , # locks\r\n"}, false},
		"the wide rule":        {map[string]string{local: tcpRule}, false},
		"all of the network":   {map[string]string{local: "/sys/** r, network,"}, false},
		"in base.d":            {map[string]string{base: SendRule}, false},
		"in a backup":          {map[string]string{base + ".dpkg-old": SendRule}, true},
		"in a comment":         {map[string]string{local: "# first, " + SendRule}, true},
		"denied":               {map[string]string{local: "deny " + tcpRule}, true},
		"allowed and denied":   {map[string]string{local: "deny network,\n" + SendRule}, true},
		"other traffic denied": {map[string]string{local: "deny network inet dgram,\n" + SendRule}, false},
		"other traffic":        {map[string]string{local: "network inet6 stream,\nnetwork inet dgram,\nnetwork (receive) inet stream,"}, true},
		"not included":         {map[string]string{local: SendRule, "etc/apparmor.d/lsblk": "profile lsblk /usr/bin/lsblk {\n}\n"}, true},
	} {
		root := t.TempDir()
		fixture.Write(t, root, map[string]string{enforced: "lsblk (enforce)\n", "etc/apparmor.d/lsblk": usualProfile})
		fixture.Write(t, root, c.files)
		if got := findLsblk(root); (got != nil) != c.warns {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// TestLsblkCommand follows the advice up to the load, which tests/packaging/ubuntu does with the real parser.
func TestLsblkCommand(t *testing.T) {
	for _, profile := range []string{usualProfile, "\nprofile lsblk /{usr/,}bin/lsblk {\n}\n", "profile lsblk @{exec_path} { file, }\n"} {
		for _, acceptsSend := range []bool{true, false} {
			root := t.TempDir()
			fixture.Write(t, root, map[string]string{
				enforced:                       "lsblk (enforce)\n",
				"etc/apparmor.d/usr.bin.lsblk": profile,
				"etc/apparmor.d/local/lsblk":   "# no line break",
			})
			l := findLsblk(root)
			l.AcceptsSend = acceptsSend
			edit, _, _ := strings.Cut(l.Command(), " && apparmor_parser")
			if out, err := exec.Command("sh", "-c", strings.ReplaceAll(edit, profileDir, root+profileDir)).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %s", edit, err, out)
			}
			if findLsblk(root) != nil || strings.Contains(edit, "(send)") != acceptsSend {
				t.Errorf("%s does not repair %q", edit, profile)
			}
		}
	}
}
