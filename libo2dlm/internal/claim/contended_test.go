// SPDX-License-Identifier: Apache-2.0

package claim

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// Another process sees the hint, for that lock only and until its time is over.
func TestContended(t *testing.T) {
	table, err := Open(t.TempDir(), "domain", domainDir(t))
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	fd, err := table.openOrCreate("domain")
	if err != nil {
		t.Fatal(err)
	}
	defer Adopt(fd, 0).Drop()
	if IsContended(fd, 4) {
		t.Error("contended in an empty file")
	}
	SetContended(table.Records, 4, true, time.Hour)
	if lock, other := IsContended(fd, 4), IsContended(fd, 2); !lock || other {
		t.Errorf("the lock is contended: %v; another one: %v", lock, other)
	}
	SetContended(table.Records, 4, true, 0)
	SetContended(table.Records, 2, true, 0)
	if longer, over := IsContended(fd, 4), IsContended(fd, 2); !longer || over {
		t.Errorf("contended within the longer of two times: %v; after its time: %v", longer, over)
	}
	SetContended(table.Records, 4, false, 0)
	SetContended(table.Records, 2, false, time.Hour)
	if shortened, extended := !IsContended(fd, 4), IsContended(fd, 2); !shortened || extended {
		t.Errorf("a request without contention has shortened the time: %v; has extended it: %v", shortened, extended)
	}
}

// No hint overwrites the floor of the fencing tokens, which is in the same file.
func TestContendedSparesTokenFloor(t *testing.T) {
	for at := range lockfd.Offset(1 << 16) {
		if entry(at) < 8 {
			t.Fatalf("the hint of offset %d is at byte %d", at, entry(at))
		}
	}
}
