// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/fixture"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

var says = fixture.Says

// on returns the state of a Run for the machine below root.
func on(root string) *evictor {
	s := stack.New(root, nil)
	return &evictor{Options: Options{Root: root, Users: usage.New(root, s), DLMFS: s.DLMFS}, proc: procfs.New(root)}
}

// busyMachine is a machine whose processes use volumes and locks.
func busyMachine(t testing.TB) (*evictor, string) {
	t.Helper()
	id, err := procfs.MountOf(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	root := fixture.Busy(t, id)
	return on(root), root
}

func TestEvictFinds(t *testing.T) {
	e, root := busyMachine(t)
	for _, pid := range []string{"12", "13", "20", "21"} { // the others are gone by now
		path := filepath.Join(root, "proc", pid, "stat")
		if err := os.WriteFile(path, []byte(pid+" (x) S 1 1 1 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 "+pid+"00 1 1\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := e.find(t.Context())
	volume := root + "/mnt/volume"
	want := []user{
		{pid: 12, start: "1200", command: "writer", uses: []string{"lock other of domain dom", "lock res of domain dom"}, locks: []string{root + "/dlm/dom/other", root + "/dlm/dom/res"}},
		{pid: 20, start: "2000", command: "20", uses: []string{"its working directory on " + volume, "its program on " + volume}},
		{pid: 21, start: "2100", command: "21", uses: []string{"an open file on " + volume, "an open file on /bind"}},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("find() =\n%+v, %v, want\n%+v", got, err, want)
	}
}

func TestEvictionStrings(t *testing.T) {
	for want, e := range map[string]fmt.Stringer{
		"terminate process 12 (vi), which has an open file on /mnt, and wait up to 10s": Eviction{Act: Terminate, PID: 12, Command: "vi", Uses: []string{"an open file on /mnt"}, GraceMS: 10000},
		"kill process 12 (vi), which has a, b":                                          Eviction{Act: Kill, PID: 12, Command: "vi", Uses: []string{"a", "b"}},
		"unmount /mnt":                                                                  Eviction{Act: Unmount, Object: "/mnt"},
		"leave lock domain d":                                                           Eviction{Act: Leave, Object: "d"},
		"stop heartbeat region R":                                                       Eviction{Act: Stop, Object: "R"},
		"the system swaps to /mnt/s (swapoff /mnt/s)":                                   usage.Obstacle{What: "the system swaps to /mnt/s", Mend: "swapoff /mnt/s"},
	} {
		if got := e.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	left := &usage.InUseError{Cluster: "web", Domains: []usage.Domain{{Name: "d", Holders: []usage.Holder{{PID: 1, Command: "x", Resource: "r"}}}}}
	says(t, &EvictError{Err: unix.EIO, Left: left}, "input/output error; cluster web is in use: lock domain d")
	if err := (&EvictError{Err: unix.EIO}); !errors.Is(err, unix.EIO) || strings.Contains(err.Error(), ";") {
		t.Errorf("%v", err)
	}
}
