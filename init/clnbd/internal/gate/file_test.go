// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdfence"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// withAndWithoutExchange runs a test twice: the second time as on OCFS2 or NFS.
func withAndWithoutExchange(t *testing.T, test func(t *testing.T, prepare func(*keyFile))) {
	t.Run("exchange", func(t *testing.T) { test(t, func(*keyFile) {}) })
	t.Run("no exchange", func(t *testing.T) {
		test(t, func(f *keyFile) { f.exchange = func(_, _ string) error { return unix.EINVAL } })
	})
}

// keepsItsRoom returns a function that fails unless both files of f still exist, and have room for the largest table.
func keepsItsRoom(t *testing.T, f *keyFile) (check func(when string)) {
	probe, err := os.Create(filepath.Join(t.TempDir(), "probe"))
	fixture.Must(t, err)
	defer probe.Close()
	wantBytes := int64(maxFileSize)
	if unix.Fallocate(int(probe.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, maxFileSize) != nil {
		wantBytes = 0
	}
	var files []*os.File
	for _, path := range []string{f.path, f.spare()} {
		file, err := os.Open(path)
		fixture.Must(t, err)
		t.Cleanup(func() { _ = file.Close() })
		files = append(files, file)
	}
	return func(when string) {
		t.Helper()
		for _, file := range files {
			var st unix.Stat_t
			fixture.Must(t, unix.Fstat(int(file.Fd()), &st))
			if st.Nlink != 1 || st.Blocks*512 < wantBytes {
				t.Fatalf("after %s, the former %s has %d names and %d bytes of room", when, file.Name(), st.Nlink, st.Blocks*512)
			}
		}
	}
}

// TestChangesNeedNoRoom: no change frees a block that a later one needs, also if the table grows and shrinks.
func TestChangesNeedNoRoom(t *testing.T) {
	withAndWithoutExchange(t, func(t *testing.T, prepare func(*keyFile)) {
		f := newKeyFile(filepath.Join(t.TempDir(), "keys"))
		prepare(f)
		fixture.Must(t, f.replace([]byte(firstVersion)))
		check := keepsItsRoom(t, f)
		for _, count := range []int{1, 2, 100, 300, 1, 1, 3} {
			want := table{keys: map[string]uint64{}, reserved: true}
			for i := range count {
				want.keys[fmt.Sprintf("%036d", i)] = keyA
			}
			fixture.Must(t, f.replace(want.format()))
			check(fmt.Sprint(count, " keys"))
			if got, err := load(f.path); err != nil || !got.equal(want) {
				t.Fatalf("got %d keys, %v; want %d", len(got.keys), err, count)
			}
		}
	})
}

// TestRoomAtStart: a server that finds only the reservation file reserves its room before the first change.
func TestRoomAtStart(t *testing.T) {
	line := imageLine(t)
	fixture.Must(t, os.WriteFile(line.Resource+suffix, []byte(firstVersion), 0o600))
	g := open(t, line)
	check := keepsItsRoom(t, g.storage.file)
	check("the start")
	connect(t, open(t, line), "b").expectKeys(true, keyA)
	connect(t, g, "b").expect(nbdfence.OK, with(nbdfence.Register, keyB))
	check("the first change")
}

// TestRoomAfterStart: a server starts although it cannot reserve the room, and reserves it as soon as it can.
func TestRoomAfterStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		line := imageLine(t)
		f := newKeyFile(line.Resource + suffix)
		fixture.Must(t, errors.Join(os.WriteFile(f.path, []byte(firstVersion), 0o600), os.MkdirAll(f.spare()+"/obstacle", 0o700)))
		g, err := Open("/", line, nil)
		fixture.Must(t, err)
		defer g.Close()
		time.Sleep(roomRetry * 3 / 2)
		fixture.Must(t, os.RemoveAll(f.spare()))
		time.Sleep(roomRetry)
		keepsItsRoom(t, f)("the retry")
	})
}

// TestFirstKeyNeedsRoom: the nodes must not reserve a disk on which no fence could be stored.
func TestFirstKeyNeedsRoom(t *testing.T) {
	line := imageLine(t)
	g := open(t, line)
	fixture.Must(t, os.MkdirAll(g.storage.file.nextSpare()+"/obstacle", 0o700))
	connect(t, g, "a").expect(nbdfence.Failed, with(nbdfence.Register, keyA))
	connect(t, open(t, line), "a").expectKeys(false)
}

// TestNeverOverwritesStoredKeys begins with what a power cut or an administrator can leave. The file that has the keys
// must be intact after the next change, because a power cut during that change would bring it back.
func TestNeverOverwritesStoredKeys(t *testing.T) {
	withAndWithoutExchange(t, func(t *testing.T, prepare func(*keyFile)) {
		for name, leave := range map[string]func(f *keyFile) error{
			"a half-written spare file": func(f *keyFile) error { return os.WriteFile(f.spare(), []byte(firstVersion[:30]), 0o600) },
			"an empty spare file":       func(f *keyFile) error { return os.WriteFile(f.spare(), nil, 0o600) },
			"a swap after its link":     func(f *keyFile) error { return os.Link(f.path, f.nextSpare()) },
			"a swap after its rename":   func(f *keyFile) error { return os.WriteFile(f.nextSpare(), []byte(header), 0o600) },
			"two names of one file":     func(f *keyFile) error { return os.Link(f.path, f.spare()) },
			"a symbolic link": func(f *keyFile) error {
				return errors.Join(os.Rename(f.path, f.path+".moved"), os.Symlink(f.path+".moved", f.path))
			},
		} {
			f := newKeyFile(filepath.Join(t.TempDir(), "keys"))
			prepare(f)
			fixture.Must(t, errors.Join(os.WriteFile(f.path, []byte(firstVersion), 0o600), leave(f)))
			for _, key := range []uint64{keyB, keyC, keyA} {
				before, err := os.ReadFile(f.path)
				fixture.Must(t, err)
				previous, err := os.Open(f.path)
				fixture.Must(t, err)
				want := table{keys: map[string]uint64{"a": key}}
				fixture.Must(t, f.replace(want.format()))
				after, err := os.ReadFile(fmt.Sprint("/proc/self/fd/", previous.Fd()))
				fixture.Must(t, errors.Join(err, previous.Close()))
				if got, err := load(f.path); err != nil || !got.equal(want) || string(after) != string(before) {
					t.Errorf("%s: got %+v, %v; the previous file has %q", name, got, err, after)
				}
			}
		}
	})
}
