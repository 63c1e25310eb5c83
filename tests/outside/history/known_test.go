// SPDX-License-Identifier: Apache-2.0

package history

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func readText(t *testing.T, text string) (Known, error) {
	file := filepath.Join(t.TempDir(), "known.toml")
	if err := os.WriteFile(file, []byte("[[finding]]\nname = 'damage'\n"+text), 0o644); err != nil {
		t.Fatal(err)
	}
	return ReadKnown(file)
}

func TestJudge(t *testing.T) {
	for _, test := range []struct {
		list    string
		damaged bool
		failure string
	}{
		{"", false, ""},
		{"", true, "cut/plain/fsck/volume"},
		{"always = ['cut/*/fsck/*']", true, ""},
		{"always = ['cut/*/fsck/*']", false, `remove "cut/*/fsck/*"`},
		{"always = ['cut/iscsi/fsck/*']", false, ""},
		{"always = ['cut/iscsi/fsck/*']", true, "cut/plain/fsck/volume"},
		{"sometimes = ['cut/*/fsck/*']", true, ""},
		{"sometimes = ['cut/*/fsck/*']", false, ""},
		{"sometimes = ['cut/*/writes/*']", true, "cut/plain/fsck/volume"},
	} {
		known, err := readText(t, test.list)
		if err != nil {
			t.Fatal(err)
		}
		c := failover()
		if test.damaged {
			c.Fsck = "[INODE_COUNT]"
		}
		got := strings.Join(known.Judge(c).Failures(), "\n")
		if (got == "") != (test.failure == "") || !strings.Contains(got, test.failure) {
			t.Errorf("list %q, damaged %v: the failures are %q, want %q", test.list, test.damaged, got, test.failure)
		}
	}
}

func TestReadKnownRefuses(t *testing.T) {
	for _, text := range []string{"alwais = []", "always = ['cut/fsck']", "always = ['cut/[/fsck/*']"} {
		if _, err := readText(t, text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
