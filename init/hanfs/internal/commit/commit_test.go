// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"net/netip"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/nfsd"
	"github.com/o2cb-go/o2cb/internal/sys/sockdiag"
)

func TestConfig(t *testing.T) {
	want := Config{
		Lease:       20,
		NFSv3:       true,
		Addresses:   []netip.Addr{netip.MustParseAddr("192.0.2.8"), netip.MustParseAddr("2001:db8::8")},
		Directories: []string{"/srv/a=b", "/srv/\xfc"},
		Crossmnt:    []string{"/srv/a=b"},
	}
	if got, err := parseConfig(want.Args()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// TestNewState: the rule outlives a committer, so the state must show that clients wait for the next one.
func TestNewState(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	for _, step := range []struct{ first, last State }{{Starting, Starting}, {Starting, Holding}, {Waiting, Waiting}, {Waiting, Holding}} {
		f, err := NewState(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if got := ReadState(path); got != step.first {
			t.Errorf("the state is %s, want %s", got, step.first)
		}
		if err := (stateFile{f}).set(step.last); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOfClients(t *testing.T) {
	clients := []nfsd.Client{{Address: "192.0.2.1"}, {Address: "[2001:db8::1]"}, {Address: "[fe80::1%2]"}}
	for remote, want := range map[string]int{
		"192.0.2.1:700": 1, "[::ffff:192.0.2.1]:700": 1, "[2001:db8::1]:700": 1, "[fe80::1]:700": 1, "192.0.2.2:700": 0,
	} {
		socket := sockdiag.Socket{Query: sockdiag.Query{Remote: netip.MustParseAddrPort(remote)}}
		if got := ofClients([]sockdiag.Socket{socket}, clients); len(got) != want {
			t.Errorf("%s: %d connections, want %d", remote, len(got), want)
		}
	}
}
