// SPDX-License-Identifier: Apache-2.0

package fstab

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParseLine(t *testing.T) {
	want := Line{"/dev/sdb", "/srv/my data", "ocfs2", "defaults"}
	for _, text := range []string{
		`/dev/sdb /srv/my\040data ocfs2 defaults 0 0`,
		"\ufeff/dev/sdb\t/srv//my\\040data/\tocfs2\r\n",
		`  /dev/sd\142 /srv/my\040data ocfs2 defaults`,
	} {
		if got := Parse(text); len(got) != 1 || got[0] != want {
			t.Errorf("%q: %+v", text, got)
		}
	}
	for _, text := range []string{"", "\r\n", " # /dev/sdb /srv ocfs2", "/dev/sdb /srv"} {
		if got := Parse(text); got != nil {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

// roundTrip checks that a line is written as one line, and read back unchanged.
func roundTrip(t *testing.T, l Line) {
	t.Helper()
	if got := Parse(l.String() + "\n"); len(got) != 1 || got[0] != l {
		t.Errorf("%#v is written as %q and read as %#v", l, l, got)
	}
}

func TestLineRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := []string{"a", "/", " ", "\t", "\n", "\r", "#", `\`, `\040`, "\u00a0", "\xff", ","}
	word := func() (text string) {
		for range 1 + random.IntN(5) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}
	for range 2000 {
		roundTrip(t, Line{word(), filepath.Clean(word()), word(), word()})
	}
}

func FuzzFstab(f *testing.F) {
	f.Add("LABEL=\"a\\040b\" /srv/ ocfs2 noauto,x-systemd.automount 0 0\r\n# a b c\n/a /b none bind")
	f.Fuzz(func(t *testing.T, text string) {
		for _, l := range Parse(text) {
			if !strings.HasPrefix(l.Source, "\ufeff") {
				roundTrip(t, l)
			}
		}
	})
}

func TestAutomatic(t *testing.T) {
	for options, want := range map[string][2]bool{ // with systemd, and without
		"_netdev,nofail":                                 {true, true},
		"noauto,auto":                                    {true, false},
		"auto,noauto":                                    {false, false},
		"noauto,comment=systemd.automount":               {true, false},
		"x-systemd.wanted-by=backup.service":             {false, true},
		"noauto":                                         {false, false},
		"noauto,x-systemd.automount":                     {true, false},
		"noauto,x-systemd.wanted-by=dev-nbd0.device":     {true, false},
		"noauto,x-systemd.required-by=multi-user.target": {true, false},
		"noauto,x-systemd.wanted-by=backup.service":      {false, false},
	} {
		l := Line{Options: options}
		if got := [2]bool{l.Automatic(true), l.Automatic(false)}; got != want {
			t.Errorf("%s: %v, want %v", options, got, want)
		}
	}
	if l := (Line{Type: "ocfs2", Options: "x-systemd.wanted-by=backup.service"}); !l.Automatic(true) {
		t.Errorf("%s: not automatic, although the service ocfs2 mounts it", l)
	}
}

func TestTag(t *testing.T) {
	for source, want := range map[string]string{
		`LABEL="my data/1"`: "LABEL my data/1", `/dev/disk/by-label/my\x20data`: "LABEL my data", "UUID=77d9": "UUID 77d9", "PARTUUID=1": " ", "/dev/sdb": " ",
	} {
		if name, value := (Line{Source: source}).Tag(); name+" "+value != want {
			t.Errorf("%s: %q and %q, want %q", source, name, value, want)
		}
	}
}

func TestLinkOfLabel(t *testing.T) {
	for label, want := range map[string]string{"R&D": `R\x26D`, "data(1)": `data\x281\x29`, "données": "données", "a\xe9": `a\xe9`, "#+-.:=@_": "#+-.:=@_"} {
		if got := (Line{Source: "LABEL=" + label}).Device(); got != "/dev/disk/by-label/"+want {
			t.Errorf("%q: %s, want %s", label, got, want)
		}
	}
	for b := range 256 {
		label := "é" + string([]byte{byte(b)}) + "x20"
		if _, got := (Line{Source: "LABEL=" + label}).Tag(); got != label {
			t.Errorf("%q is read back as %q", label, got)
		}
	}
}

func TestReadNeverCuts(t *testing.T) {
	root := t.TempDir()
	if text, err := Read(root); text != "" || err != nil {
		t.Errorf("a missing file: %q, %v", text, err)
	}
	if err := errors.Join(os.Mkdir(root+"/etc", 0o755), os.WriteFile(root+Path, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	for size, want := range map[int]error{MaxSize: nil, MaxSize + 1: ErrTooLarge} {
		if err := os.Truncate(root+Path, int64(size)); err != nil {
			t.Fatal(err)
		}
		if text, err := Read(root); !errors.Is(err, want) || err == nil && len(text) != size {
			t.Errorf("read %d of %d bytes: %v", len(text), size, err)
		}
	}
}
