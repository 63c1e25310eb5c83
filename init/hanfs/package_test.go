// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// fixture is a package below a temporary root, with all that it prints.
type fixture struct {
	*Package
	t      testing.TB
	output strings.Builder
}

func newFixture(t testing.TB, name string) *fixture {
	f := &fixture{t: t}
	f.Package = &Package{name: name, root: t.TempDir(), out: &f.output, log: func(m string) { f.output.WriteString(m + "\n") }}
	f.must(os.Chmod(f.root, 0o755)) // whatever the umask
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) write(path, text string) {
	f.t.Helper()
	f.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
}

// configure writes and reads the settings. They get an address and a STATE.
func (f *fixture) configure(lines string) (*settings.Settings, *exports.List) {
	f.t.Helper()
	f.write(f.settingsFile(), "ADDRESS=192.0.2.8\nSTATE="+f.path("state")+"\n"+lines+"\n")
	s, list, err := f.load()
	f.must(err)
	return s, list
}

// expect checks that the output since the last call contains a text. "" expects no output.
func (f *fixture) expect(what, want string) {
	f.t.Helper()
	if got := f.output.String(); !strings.Contains(got, want) || want == "" && got != "" {
		f.t.Errorf("%s: got %q, want %q", what, got, want)
	}
	f.output.Reset()
}

// TestLockFiles: the lock file of a package has no other use.
func TestLockFiles(t *testing.T) {
	other := &Package{name: "nfs", root: "/"}
	used := map[string]bool{other.server().Control: true, other.server().Pipes: true, other.servingFile(): true,
		other.shared(".leases"): true, string(other.namespace()): true}
	for _, name := range []string{"nfs", "nfsd", "pipes", "serving", "leases", "nfs.own"} {
		file := (&Package{name: name, root: "/"}).lockFile()
		if used[file] {
			t.Errorf("the package %s locks %s", name, file)
		}
		used[file] = true
	}
	if got := other.lockFile(); got != "/run/hanfs/.nfs" {
		t.Errorf("older versions do not lock %s", got)
	}
}

// TestLeases: the last package of a node restores the setting that the first one found.
func TestLeases(t *testing.T) {
	f := newFixture(t, "nfs")
	other := &Package{name: "work", root: f.root}
	f.write(f.leasesFile(), "1\n")
	f.write(f.run("settings"), "")
	f.write(other.run("settings"), "")
	for i, step := range []func() error{f.disableLeases, other.disableLeases, f.forget, other.forget} {
		f.must(step())
		if got, _ := os.ReadFile(f.leasesFile()); got[0] != "0001"[i] {
			t.Errorf("after step %d the setting is %s", i, got)
		}
	}
}

// TestStopBeforeNamespace: a start has failed before its namespace was complete. The stop must not touch the machine's server.
func TestStopBeforeNamespace(t *testing.T) {
	f := newFixture(t, "nfs")
	s, _ := f.configure("EXPORT=/srv/a *\nNAMESPACE=yes")
	f.write(f.run("settings"), s.Text)
	f.write(f.shared(".serving"), "other\n")
	if err := f.Stop(); err != nil || smallfile.Exists(f.run("")) || !smallfile.Exists(f.shared(".serving")) {
		t.Errorf("the stop has left the package, or has stopped the other one: %v", err)
	}
}
