// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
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
	got, err := e.findUsers(t.Context())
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

// Process 12 is seen with its lock, but has ended when its start time is read. Its job keeps the lock.
func TestSupervisorEndsDuringTheSearch(t *testing.T) {
	e, root := busyMachine(t)
	e.jobs.bySocket = map[string]job{"socket:[7]": {12, "lock res of domain dom"}}
	fixture.Write(t, root, map[string]string{
		"proc/12/comm":       "o2cb_ctl\n",
		"proc/40/comm":       "sleep\n",
		"proc/40/stat":       "40 (sleep) S 1 1 1 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 4000 1 1\n",
		"proc/40/fdinfo/100": "mnt_id:\t9\nscm_fds: 2\n",
	})
	fixture.Link(t, root, map[string]string{"proc/12/fd/50": "/memfd:o2cb-job sh (deleted)", "proc/40/fd/100": "socket:[7]"})
	if err := os.RemoveAll(filepath.Join(root, "proc/12/stat")); err != nil {
		t.Fatal(err)
	}
	got, err := e.findUsers(t.Context())
	want := user{pid: 40, start: "4000", command: "sleep", uses: []string{"inherited lock res of domain dom"}}
	if err != nil || !slices.ContainsFunc(got, func(s user) bool { return reflect.DeepEqual(s, want) }) {
		t.Errorf("find() =\n%+v, %v, which lacks\n%+v", got, err, want)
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
