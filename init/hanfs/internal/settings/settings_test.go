// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

const plain = "# nfs\nADDRESS=192.0.2.8/24\nADDRESS=2001:db8::8/64@eth0\nEXPORT=\"/srv/a 192.0.2.0/24(rw,fsid=0) *(ro)\"\nEXPORT='/srv/b *'\nSTATE=/srv/state # here\nNFSV3=Yes\n"

func describe(text string) string {
	s, err := Parse("CONF", "nfs", text)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(s.Addresses, s.IPs(), s.Exports[0].Line, s.Exports[0].Clients, s.Directories(), " ", s.State, " ", s.Grace, s.NFSv3, " ", s.Scope)
}

func TestLease(t *testing.T) {
	for grace, want := range map[int]int{10: 10, 20: 20, 45: 20, SafeGrace: 20, 90: 30, 240: 80} {
		if got := (&Settings{Grace: grace}).Lease(); got != want {
			t.Errorf("GRACE=%d: a lease of %d s, want %d s", grace, got, want)
		}
	}
}

// TestParse reads settings as editors save them, and reports all errors at once.
func TestParse(t *testing.T) {
	const read = "[192.0.2.8/24 2001:db8::8/64@eth0] [192.0.2.8 2001:db8::8] 4 [192.0.2.0/24(rw,fsid=0) *(ro)] [/srv/a /srv/b] /srv/state 60 true nfs"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(plain, "\n", "\r\n"))) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, file := range map[string]struct{ text, want string }{
		"plain":                {plain, read},
		"CRLF":                 {"\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"), read},
		"UTF-16":               {string(wide), read},
		"CR":                   {strings.ReplaceAll(plain, "\n", "\r"), read},
		"slashes":              {strings.NewReplacer("/srv/a", "/srv/a/", "/srv/state", "/srv/state//").Replace(plain), read},
		"spaces":               {strings.NewReplacer("ADDRESS=", " Address\u00a0= ", "STATE", "\texport state", "EXPORT=", "EXPORT = ").Replace(plain), read},
		"quotes":               {strings.NewReplacer(`="`, "=\u201c", `)"`, ")\u201d").Replace(plain), read},
		"wide space in a name": {strings.Replace(plain, "/srv/b", "/srv/b\u3000c", 1), strings.Replace(read, "/srv/b", "/srv/b\u3000c", 1)},
		"twice":                {plain + "GRACE=020\nGRACE=30\n", "CONF:9: GRACE is already set in line 8"},
		"wrong": {"ADDRESS=alpha\nADDRESS=300.0.2.8/24\n\nEXPORT=\"/srv/a * (rw)\"\nGRACE=5\nFOO=1\nNFSV3=maybe\nEXPORT=\"/srv\nhello\n", `CONF:1: ADDRESS=alpha is not an IP address: write it like 192.0.2.9, 192.0.2.9/24 or 192.0.2.9/24@eth0
CONF:2: ADDRESS=300.0.2.8/24 is not an IP address: write it like 192.0.2.9, 192.0.2.9/24 or 192.0.2.9/24@eth0
CONF:4: EXPORT: "(rw)" is not a client with its options: write 192.0.2.0/24(rw), without a space before the bracket
CONF:5: GRACE=5 must be a number of at least 10; write GRACE=60
CONF:6: there is no setting FOO: use ADDRESS, EXPORT, STATE, GRACE, NFSV3, NAMESPACE, SCOPE, THREADS or INTERVAL
CONF:7: NFSV3=maybe is neither yes nor no
CONF:8: the value of EXPORT does not end with "
CONF:9: this is not NAME=VALUE
CONF: STATE is missing`},
	} {
		if got := describe(file.text); got != file.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, file.want)
		}
	}
}

func TestNeedRestart(t *testing.T) {
	before, _ := Parse("CONF", "nfs", plain)
	after, _ := Parse("CONF", "nfs", plain+"EXPORT=/srv/c *\nTHREADS=4\nGRACE=30\nINTERVAL=10\n")
	if got := after.NeedRestart(before); !slices.Equal(got, []string{"GRACE", "THREADS"}) {
		t.Errorf("got %q", got)
	}
}

// checkParse fails unless each error names the file, or the settings are complete and their Text means the same.
func checkParse(t *testing.T, text string) (accepted bool) {
	t.Helper()
	s, err := Parse("CONF", "nfs", text)
	if err != nil {
		for line := range strings.Lines(err.Error()) {
			if !strings.HasPrefix(line, "CONF:") {
				t.Errorf("%q: the error %q does not name the file", text, line)
			}
		}
		return false
	}
	if len(s.Addresses) == 0 || len(s.Exports) == 0 || !isPath(s.State) || s.Grace < 10 || s.Interval < 1 || s.Threads < 1 {
		t.Errorf("%q becomes %+v", text, s)
	}
	if again, err := Parse("CONF", "nfs", s.Text); err != nil || !reflect.DeepEqual(again, s) {
		t.Errorf("%q becomes %+v, and its copy %+v (%v)", text, s, again, err)
	}
	return true
}

func TestRandomChanges(t *testing.T) {
	pieces := []string{" ", "\t", "\r", "\n", "#", `"`, "'", "=", "/", "@", "0", "(", "\u00a0", "\u200b", "\nGRACE=99999999999999999999\n", "\nSCOPE=a\n"}
	random := rand.New(rand.NewPCG(1, 2))
	accepted := 0
	for range 3000 {
		text := plain
		for range 1 + random.IntN(3) {
			at := random.IntN(len(text))
			text = text[:at] + pieces[random.IntN(len(pieces))] + text[at+random.IntN(2):]
		}
		if checkParse(t, text) {
			accepted++
		}
	}
	if accepted < 300 {
		t.Errorf("only %d texts were accepted", accepted)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(plain)
	f.Fuzz(func(t *testing.T, text string) { checkParse(t, text) })
}

func TestUnmarkedUTF16(t *testing.T) {
	_, err := Parse("/f", "nfs", strings.Join(strings.Split(plain, ""), "\x00")+"\x00")
	if err == nil || strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), "iconv -f UTF-16LE -t UTF-8 </f") {
		t.Errorf("got %v, want one message with the command", err)
	}
}
