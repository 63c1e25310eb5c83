// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/thread"
)

// A domain needs no chmod, which a sandbox may refuse and a kill may prevent.
func TestSharedIgnoresUmask(t *testing.T) {
	if err := thread.Do(func() error { return unix.Unshare(unix.CLONE_FS) }); err != nil {
		t.Skipf("this host denies unshare(2): %v", err)
	}
	const umask = 0o077
	defer unix.Umask(unix.Umask(umask))
	dir, err := unix.Open(t.TempDir(), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(dir)
	if err := errors.Join(unix.Fchmod(dir, SharedDirMode), MakeDomain(dir, "domain"), CreateShared(dir, "lock")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]uint32{"domain": SharedDirMode, "lock": SharedFileMode} {
		var st unix.Stat_t
		if err := unix.Fstatat(dir, name, &st, 0); err != nil || st.Mode&0o7777 != want {
			t.Errorf("%s has the mode %o (%v), want %o", name, st.Mode&0o7777, err, want)
		}
	}
	if got := unix.Umask(umask); got != umask {
		t.Errorf("the umask of the process has become %o", got)
	}
}

// A program with one lock for each key creates two files for each key.
func TestWithoutUmaskReusesThreads(t *testing.T) {
	const calls = 200
	threads := map[int]bool{}
	for range calls {
		if err := withoutUmask(func(bool) error { threads[unix.Gettid()] = true; return nil }); err != nil {
			t.Fatal(err)
		}
	}
	if len(threads) > calls/2 {
		t.Errorf("%d calls have used %d threads", calls, len(threads))
	}
}
