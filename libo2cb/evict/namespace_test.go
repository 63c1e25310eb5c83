// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// A mount is identified by its number in its namespace. By now, the process number can belong to
// another process, and the path can lead to another file system.
func TestActsOnlyOnWhatWasSeen(t *testing.T) {
	e := &evictor{proc: procfs.New("/")}
	dir := t.TempDir()
	id, err := procfs.MountOf(dir)
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		mount procfs.Mount
		acts  bool
	}{
		"it is there":                 {procfs.Mount{ID: id, Target: dir}, true},
		"another mount is there":      {procfs.Mount{ID: id + 1<<20, Target: dir}, false},
		"the path is gone":            {procfs.Mount{ID: id, Target: filepath.Join(dir, "gone")}, false},
		"the process has another one": {procfs.Mount{ID: id, Target: dir, PID: os.Getpid(), Namespace: "mnt:[1]"}, false},
	} {
		acted := false
		err := e.inNamespace(tt.mount, func(procfs.Mount) error { acted = true; return nil })
		if acted != tt.acts || tt.acts != (err == nil) || !tt.acts && !errors.Is(err, errMountChanged) {
			t.Errorf("%s: acted %v, %v", name, acted, err)
		}
		if !tt.acts {
			says(t, err, "the mount was removed or replaced") // in one line
		}
	}
}

// The main thread cannot end. If it entered a namespace, /proc/self would show that one's mounts as this machine's.
func TestLeavesTheMainThreadAlone(t *testing.T) {
	e := &evictor{proc: procfs.New("/")}
	dir := t.TempDir()
	id, err := procfs.MountOf(dir)
	before, _ := os.Readlink("/proc/self/cwd")
	for i := 0; i < 500 && err == nil; i++ {
		err = e.inNamespace(procfs.Mount{ID: id, Target: dir}, func(procfs.Mount) error { return nil })
	}
	if after, _ := os.Readlink("/proc/self/cwd"); err != nil || after != before {
		t.Errorf("the process went from %s to %s: %v", before, after, err)
	}
}

// A mount can end between the look and the unmount. That is no failure, but a mount that remains is one.
func TestMountEndsByItself(t *testing.T) {
	const base = "25 1 0:20 / / rw - ext4 /dev/vda rw\n"
	for _, ends := range []bool{true, false} {
		root := fixture.Lay(t, map[string]string{"proc/self/mountinfo": base + "999999 25 8:17 / ROOT/gone rw - ocfs2 /dev/sdb1 rw,heartbeat=local\n"}, nil)
		e := on(root)
		e.Log, e.Observe = silent.Or(nil), func(Eviction) {
			if ends {
				fixture.Write(t, root, map[string]string{"proc/self/mountinfo": base})
			}
		}
		if err := e.unmountAll(t.Context(), nil); len(e.done) != 1 || (err == nil) != ends {
			t.Errorf("ends %v: %v after %v", ends, err, e.done)
		}
	}
}
