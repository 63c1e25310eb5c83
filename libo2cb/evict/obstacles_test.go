// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"reflect"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestProtectedProcesses(t *testing.T) {
	stat := func(parent, session string) string {
		return "1 (x) S " + parent + " 1 " + session + " 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 4711 1 1\n"
	}
	files := fixture.Machine()
	files["proc/1/stat"] = stat("0", "1")
	files["proc/50/stat"] = stat("1", "50")
	files["proc/60/stat"] = stat("50", "40")
	got, err := on(fixture.Lay(t, files, nil)).protectedProcesses(60)
	want := map[int]string{1: "the init process", 40: "the leader of this command's session", 50: "which this command runs under", 60: "this command"}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("protectedProcesses() = %v, %v, want %v", got, err, want)
	}
}

// This command runs under process 12, which has a lock.
func TestEvictLeavesItsParents(t *testing.T) {
	root := fixture.Lay(t, fixture.Online(), fixture.Descriptors)
	line := " 1 1 1 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 4711 1 1\n"
	fixture.Write(t, root, map[string]string{"proc/1/stat": "1 (x) S 0" + line, "proc/12/stat": "12 (x) S 1" + line})
	e := on(root)
	all, err := e.protectedProcesses(12)
	if err != nil {
		t.Fatal(err)
	}
	found, err := e.findUsers(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	err = refuseObstacles(found, all, nil)
	says(t, err, "process 12 (writer), this command, has lock other of domain dom, lock res of domain dom")
	if strings.Contains(err.Error(), "process 13") {
		t.Errorf("the error names a stranger: %v", err)
	}
}
