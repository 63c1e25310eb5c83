// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"os"
	"testing"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/state"
	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

func TestStoredSettings(t *testing.T) {
	for _, test := range []struct{ sample, name, want string }{
		{"8461857/hanfs", "nfs", "[192.0.2.8] [/srv/data/www] /srv/data/.hanfs, grace 20, v3 true, namespace false"},
		{"c16a974/hanfs", "nfs", "[192.0.2.8] [/srv/data/www] /srv/data/.hanfs, grace 20, v3 true, namespace false"},
		{"c16a974/hanfs", "home", "[192.0.2.9] [/srv/data/home] /srv/data/.hanfs-home, grace 20, v3 true, namespace true"},
	} {
		file := test.sample + "/" + test.name + ".conf"
		s, err := settings.Parse(file, test.name, stored.Read(t, file))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := exports.Parse(s); err != nil {
			t.Error(err)
		}
		got := fmt.Sprintf("%v %v %s, grace %d, v3 %t, namespace %t", s.Addresses, s.Directories(), s.State, s.Grace, s.NFSv3, s.Namespace)
		if got != test.want {
			t.Errorf("%s: got %s, want %s", file, got, test.want)
		}
	}
}

// TestStoredState prepares a start from the directory STATE. A client that is forgotten would lose its locks, and
// another rule for the slash would make all file handles stale.
func TestStoredState(t *testing.T) {
	for sample, want := range map[string]string{
		"8461857/hanfs-state": "scope nfs, slash true, notify [holder waiter] after 07000000, hosts []",
		"c16a974/hanfs-state": "scope nfs, slash false, notify [holder waiter] after 07000000, hosts []",
		"2d6f76d/hanfs-state": "scope hanfs-nfs, slash true, notify [] after 01000000, hosts [192.0.2.50 2001:db8::50]",
	} {
		const ip = "192.0.2.8"
		dir := state.Dir(t.TempDir())
		stored.Unpack(t, sample, string(dir))
		keepsSlash := dir.KeepsSlash()
		if err := dir.PutAside([]string{ip}); err != nil {
			t.Fatal(err)
		}
		if err := dir.AdvanceCounters([]string{ip}); err != nil {
			t.Fatal(err)
		}
		pending, _ := dir.Pending(ip)
		counter, _ := os.ReadFile(dir.List(ip) + "/state")
		got := fmt.Sprintf("scope %s, slash %t, notify %v after %x, hosts %v", dir.Scope(), keepsSlash, pending, counter, dir.Addresses("guest.example.org"))
		if got != want {
			t.Errorf("%s: got %s, want %s", sample, got, want)
		}
	}
}

// TestStoredServed: with another checksum, a removed client would regain its access.
func TestStoredServed(t *testing.T) {
	dir := state.Dir(t.TempDir())
	stored.Unpack(t, "e3e4808/hanfs-served", string(dir))
	served, err := dir.Served()
	if err != nil {
		t.Fatal(err)
	}
	before := []settings.Export{{Typed: "/srv/data/home", Clients: []string{"192.0.2.7(rw)", "192.0.2.8(rw)"}}}
	if _, replaced := served.Replaced[exportsSum(before)]; !replaced {
		t.Errorf("the old lines are not in %v", served.Replaced)
	}
	if got := fmt.Sprint(served.Node, recordedExports(served)); got != "alpha[{2 /srv/data/home /srv/data/home [192.0.2.8(rw)]}]" {
		t.Errorf("got %s", got)
	}
}
