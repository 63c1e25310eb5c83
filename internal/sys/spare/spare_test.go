// SPDX-License-Identifier: Apache-2.0

package spare

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// The cases with a full file system run in guests: see TestFullRun in tests/services/owner.

func TestSpareFileReturns(t *testing.T) {
	dir := t.TempDir()
	pool, path := Pool(filepath.Join(dir, "pool")), filepath.Join(dir, "file")
	expect := func(when string, count int) {
		t.Helper()
		if files := pool.files(); len(files) != count {
			t.Errorf("after %s the pool has %q", when, files)
		}
	}
	fixture.Must(t, pool.Fill(2))
	fixture.Must(t, os.Rename(pool.files()[0], path))
	fixture.Must(t, os.Link(path, path+".1"))
	fixture.Must(t, pool.Remove(path+".1"))
	expect("the removal of a second name", 1)
	fixture.Must(t, pool.Remove(path))
	expect("the removal of a spare file", 2)
	fixture.Must(t, pool.Create(path, []byte("1"), 0o644))
	if err := pool.Create(path, []byte("2"), 0o644); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second Create: %v", err)
	}
	fixture.Must(t, pool.Remove(path))
	expect("the removal of an ordinary file", 2)
}

func TestReserveKeepsItsRoom(t *testing.T) {
	file := JSON(filepath.Join(t.TempDir(), "file"))
	fixture.Must(t, errors.Join(file.Reserve(2), file.Reserve(8)))
	first := file.pool().files()[0]
	fixture.Must(t, errors.Join(overwrite(first, []byte("[1,2]"), 0o600, true), overwrite(first, []byte("[]"), 0o600, true)))
	if text, err := os.ReadFile(first); string(text) != "[]      " {
		t.Errorf("%q, %v", text, err)
	}
}
