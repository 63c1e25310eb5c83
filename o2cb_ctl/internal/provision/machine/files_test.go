// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/build"
)

// TestFormatOnlyEmpty: data without a signature counts too. The probe of an interrupted call does not.
func TestFormatOnlyEmpty(t *testing.T) {
	for offset, refused := range map[int]bool{0: true, probeOffset - 1: true, probeOffset: false} {
		f := newFixture(t)
		f.disk(sdb, "pcmk-1024")
		content := make([]byte, 2*probeOffset)
		content[offset] = 1
		if err := os.WriteFile(f.path(sdb), content, 0o600); err != nil {
			t.Fatal(err)
		}
		f.reply("wipefs --json", "")
		f.replies["mkfs.ocfs2"] = func([]string) (string, error) {
			f.image(sdb, ourImage)
			return "", nil
		}
		if _, err := f.WriteProbe(t.Context(), Probe{Disk: sdb, Text: "hello", EmptyFor: "web"}); (err != nil) != refused {
			t.Errorf("data at %d: mark: %v", offset, err)
		}
		_, err := f.Format(t.Context(), Formatting{Disk: sdb, Label: "data", Cluster: "web", Slots: 4, OnlyEmpty: true})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "no longer empty") {
			t.Errorf("data at %d: %v", offset, err)
		}
	}
}

func TestCompareFilesShowsNoSecret(t *testing.T) {
	f := newFixture(t)
	c, err := f.CompareFiles(t.Context(), Files{"alpha", Clinit{Table: "a:b:run,:off:secret\n", Access: build.Private},
		Power{Files: map[string][]byte{"beta": []byte("password=secret\n")}}})
	if err != nil || len(c.Table) != 1 || len(c.Power) != 1 || !strings.HasPrefix(c.PowerError, "/etc/ocfs2/fence/beta") {
		t.Fatalf("%+v, %v", c, err)
	}
	if all := c.Table[0].Diff + c.Power[0].Diff + c.PowerError; strings.Contains(all, "secret") {
		t.Error(all)
	}
}

// TestCompareFilesAfterSetPower: a second run has nothing to do, even next to a file that converge did not write.
func TestCompareFilesAfterSetPower(t *testing.T) {
	f := newFixture(t)
	f.write("/etc/default/o2cb", "O2CB_ENABLED=true\n")
	f.write("/etc/ocfs2/fence/other", "agent=fence_pve\n")
	want := Files{Node: "alpha", Power: Power{map[string][]byte{"beta": []byte("agent=fence_pve\n")}, "never", "true"}}
	for _, differences := range []int{2, 0} {
		if c, err := f.CompareFiles(t.Context(), want); err != nil || len(c.Power) != differences || c.PowerError != "" {
			t.Fatalf("%+v, %v; want %d differences", c, err, differences)
		}
		if err := f.SetPower(t.Context(), want.Power); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCheckPackages: an error counts only in a package that the table starts.
func TestCheckPackages(t *testing.T) {
	c := Clinit{Table: "nfs:a:run,:wait:/bin/echo hanfs start home\n", Packages: map[string]string{"home": "EXPROT=/srv\n", "spare": "EXPROT=/srv\n"}}
	check, err := newFixture(t).CheckTable(t.Context(), c)
	if err != nil || len(check.Notes) < 2 {
		t.Fatalf("%+v, %v", check, err)
	}
	for _, note := range check.Notes {
		if note.Error != strings.Contains(note.Found, "home.conf") {
			t.Errorf("%+v", note)
		}
	}
}

// TestNewEverywhere: clbuild does not give a disk or an address of a local group to a further node.
func TestNewEverywhere(t *testing.T) {
	const (
		disk    = "db:fs:run,:wait:mount -t ext4 /dev/sdc1 /srv/db\n"
		server  = "db:a:run,:respawn:sleep 1\n"
		address = server + ":::address:db=192.0.2.9/24@lo0\n"
	)
	for name, c := range map[string]struct {
		old, table string
		refused    bool
	}{
		"a new disk":          {server, disk + server, true},
		"a new address":       {server, address, true},
		"a deleted setting":   {disk + ":::service:db\n", disk, true},
		"a disk in use":       {disk, "# a comment\n" + disk + server, false},
		"an address in use":   {address, "# a comment\n" + address, false},
		"a confirmed disk":    {server, disk + ":::local:db\n", false},
		"a disk of a service": {server, disk + ":::service:db\n", false},
	} {
		f := newFixture(t)
		f.write("/etc/cltab", c.old)
		check, err := f.CheckConfig(t.Context(), build.Config{Table: c.table})
		refuses := func(n Note) bool { return n.Error && n.Code == "cltab-everywhere" }
		if err != nil || slices.ContainsFunc(check.Notes, refuses) != c.refused {
			t.Errorf("%s: %+v, %v", name, check.Notes, err)
		}
	}
}

// TestSetTable: a table with an error is not written, and the refusal does not quote a private one.
func TestSetTable(t *testing.T) {
	f := newFixture(t)
	_, err := f.SetTable(t.Context(), Clinit{Table: "a:b:run,:once:/no/such/secret\n", Access: build.Private})
	if fails(t, err, "was not written: /etc/cltab:1:"); strings.Contains(err.Error(), "secret") || f.has("/etc/cltab") {
		t.Error(err)
	}
}

// TestCheckWithOlderDaemon: the package is new, and the daemon is still the one from before the upgrade.
func TestCheckWithOlderDaemon(t *testing.T) {
	for syntax, refused := range []bool{true, false} {
		f := newFixture(t)
		f.write("/run/clinit/report.json", fmt.Sprintf(`{"pid": %d, "syntax": %d}`, os.Getpid(), syntax))
		check, err := f.CheckTable(t.Context(), Clinit{Table: "web:a::once:true\n:::service:web\n"})
		if err != nil || slices.Contains(check.Notes, OlderClinit) != refused {
			t.Errorf("syntax %d: %+v, %v", syntax, check.Notes, err)
		}
	}
}
