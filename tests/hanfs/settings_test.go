// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/o2cb-go/o2cb/tests/lab"
)

// shells returns how each shell is started, with a PATH that has the programs that belong to it.
func shells(t *testing.T) map[string]*exec.Cmd {
	t.Helper()
	found := map[string]*exec.Cmd{}
	for _, name := range []string{"dash", "bash", "busybox"} {
		cmd := lab.Host(t.Context(), t, name)
		if name == "busybox" {
			tools := t.TempDir()
			for _, tool := range []string{"awk", "cat", "grep", "od", "sed", "tr"} {
				if err := os.Symlink(cmd.Path, filepath.Join(tools, tool)); err != nil {
					t.Fatal(err)
				}
			}
			cmd.Args = append(cmd.Args, "sh")
			cmd.Env = append(cmd.Env, "PATH="+tools+":"+os.Getenv("PATH"))
		}
		found[name] = cmd
	}
	return found
}

// TestSettings reads settings as editors save them, and all mistakes at once, in three shells.
func TestSettings(t *testing.T) {
	const plain = "# nfs\nADDRESS=192.0.2.8/24\nADDRESS=2001:db8::8/64@eth0\nEXPORT=\"/srv/a 192.0.2.0/24(rw,fsid=0) *(ro)\"\nEXPORT='/srv/b *'\nSTATE=/srv/state # here\nNFSV3=Yes\n"
	const read = " 192.0.2.8/24 2001:db8::8/64@eth0|4 /srv/a 192.0.2.0/24(rw,fsid=0) *(ro)\n5 /srv/b *\n|/srv/state|20|yes|nfs\n"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(plain, "\n", "\r\n"))) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	files := map[string]struct{ text, want string }{
		"plain":   {plain, read},
		"CRLF":    {"\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"), read},
		"UTF-16":  {string(wide), read},
		"CR":      {strings.ReplaceAll(plain, "\n", "\r"), read},
		"slashes": {strings.NewReplacer("/srv/a", "/srv/a/", "/srv/state", "/srv/state//").Replace(plain), read},
		"blanks":  {strings.NewReplacer("ADDRESS=", " Address\u00a0= ", "STATE", "\tstate").Replace(plain), read},
		"wrong": {"ADDRESS=alpha\nADDRESS=300.0.2.8/24\n\nEXPORT=\"/srv/a * (rw)\"\nGRACE=5\nFOO=1\nNFSV3=maybe\nEXPORT=\"/srv\nhello\n", `CONF:1: ADDRESS=alpha is not an IP address: write it like 192.0.2.9, 192.0.2.9/24 or 192.0.2.9/24@eth0
CONF:2: ADDRESS=300.0.2.8/24 is not an IP address: write it like 192.0.2.9, 192.0.2.9/24 or 192.0.2.9/24@eth0
CONF:4: EXPORT: "(rw)" is not a client with its options: write 192.0.2.0/24(rw), without a blank before the bracket
CONF:5: GRACE=5 must be a number of at least 10
CONF:6: there is no setting FOO: ADDRESS, EXPORT, STATE, GRACE, NFSV3, NAMESPACE, SCOPE, THREADS, INTERVAL
CONF:7: NFSV3=maybe is neither yes nor no
CONF:8: the value of EXPORT does not end with "
CONF:9: this is not NAME=VALUE
CONF: STATE is missing
`},
	}
	conf := filepath.Join(t.TempDir(), "nfs.conf")
	for shell, start := range shells(t) {
		for name, file := range files {
			if err := os.WriteFile(conf, []byte(file.text), 0o644); err != nil {
				t.Fatal(err)
			}
			cmd := *start
			cmd.Args = append(append([]string(nil), start.Args...), "-c", `set -u; parts=$1 conf=$2 package=nfs
				. "$parts/vendor"; . "$parts/settings"
				read_settings && echo "$addresses|$exports|$state|$grace|$nfsv3|$scope"`, "sh", script(t), conf)
			out, err := cmd.CombinedOutput()
			if got := strings.ReplaceAll(string(out), conf, "CONF"); got != file.want {
				t.Errorf("%s, %s: %v\n%s\nwant\n%s", shell, name, err, got, file.want)
			}
		}
	}
}
