// SPDX-License-Identifier: Apache-2.0

package claim

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

func offsetOf(lock string) lockfd.Offset {
	var name lockfd.Name
	name.Set(lock)
	return lockfd.OffsetOf(&name)
}

// A process opens only the parts that its locks need, and no part gets much more than its share of the claims.
func TestClaimsAreSpread(t *testing.T) {
	const locks = 3200
	table, other := openTwice(t)
	defer table.Close()
	claims := map[*File]int{}
	for i := range locks {
		at := offsetOf("order-" + strconv.Itoa(i))
		c, err := table.Take(at)
		fixture.Must(t, err)
		defer c.Drop()
		claims[c.File]++
		if !claimed(t, other, at) {
			t.Fatalf("another process does not see claim %d", i)
		}
		open := 0
		for p := range table.parts {
			if table.parts[p].file.Load() != nil {
				open++
			}
		}
		if open != len(claims) {
			t.Fatalf("%d parts are open, and %d have claims", open, len(claims))
		}
	}
	for _, count := range claims {
		if count > locks/16 {
			t.Errorf("one file has %d of %d claims", count, locks)
		}
	}
}

// Processes that open the same claim file, but do not see each other's claims, must see each other's marks.
func TestSameFileWithOtherParts(t *testing.T) {
	dir, run, container := domainDir(t), t.TempDir(), t.TempDir()
	host := member(t, dir, run)
	fixture.Must(t, os.Link(filepath.Join(run, "domain"), filepath.Join(container, "domain"))) // like a bind mount
	withOtherParts := member(t, dir, container)
	file, err := os.Open(filepath.Join(run, "domain"))
	fixture.Must(t, err)
	defer file.Close()
	id, err := lockfd.Identify(int(file.Fd()))
	fixture.Must(t, err)
	withoutParts, err := openMarks(dir, groupOf(id))
	fixture.Must(t, err)
	defer withoutParts.close()

	_, err = host.Use(marked)
	fixture.Must(t, err)
	wantRequest(t, "other parts", withOtherParts, marked, ErrClaimed)
	wantRequest(t, "no parts", withoutParts, marked, ErrClaimed)
}

// The owner of a claim file may be unable to create files beside it. Root then has to use the file itself too.
func TestClaimFileOfUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file to another user")
	}
	run := t.TempDir()
	path := filepath.Join(run, "domain")
	fixture.Must(t, os.WriteFile(path, nil, 0o600))
	fixture.Must(t, os.Chown(path, 65534, 65534))
	table, err := Open(run, "domain", domainDir(t))
	fixture.Must(t, err)
	defer table.Close()
	file, err := lockfd.Identify(table.Records)
	fixture.Must(t, err)
	if !table.Has(file, at) {
		t.Error("the claims are not in the user's file")
	}
}

// Each member of the lock group can open the parts that another one has created.
func TestPartsOfLockGroup(t *testing.T) {
	run := t.TempDir()
	fixture.Must(t, os.Chmod(run, os.ModeSetgid|0o775))
	member(t, domainDir(t), run)
	for _, name := range dlmfs.ClaimParts("domain") {
		info, err := os.Stat(filepath.Join(run, name))
		fixture.Must(t, err)
		if info.Mode() != dlmfs.SharedFileMode {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
}

// A process with many marks gets the blanket mark although it is not busy, and keeps it until another group joins.
func TestManyMarksKeepBlanket(t *testing.T) {
	dir := domainDir(t)
	m := member(t, dir, t.TempDir())
	for i := range lockfd.Offset(manyMarks + 2*busyMarks) {
		m.mu.Lock()
		m.checked = time.Time{} // as after a pause
		m.mu.Unlock()
		_, err := m.Use(marked + 2*i)
		fixture.Must(t, err)
	}
	for range 2 { // nothing happens between these ticks
		if !m.keepBlanket(true) {
			t.Fatal("the process has no blanket mark")
		}
	}
	late := member(t, dir, t.TempDir())
	for !late.IsAdmitted() {
		time.Sleep(time.Millisecond)
	}
	wantRequest(t, "the last lock", late, marked+2*(manyMarks+2*busyMarks-1), ErrClaimed)
}
