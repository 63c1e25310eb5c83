// SPDX-License-Identifier: Apache-2.0

package errorlog

import (
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Filter{Tolerate: 1}
		expect := func(want string, rounds int, operation string, cause error) {
			t.Helper()
			got := ""
			for i := range rounds {
				err := cause
				if err != nil {
					err = fmt.Errorf("file%d: %w", i, cause)
				}
				f.Report(func(format string, args ...any) { got += fmt.Sprintf(format, args...) }, operation, err)
				time.Sleep(time.Minute)
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		const logged = "save: file1: input/output error"
		expect("", 1, "save", syscall.EIO)
		expect("", 1, "save", nil)
		expect(logged, 100, "save", syscall.EIO)
		expect("save: file1: read-only file system", 2, "save", syscall.EROFS)
		expect("", 1, "load", nil)
		expect("", 2, "save", syscall.EIO)
		expect("load: file1: input/output error", 20, "load", syscall.EIO)
		expect(logged, 2, "save", syscall.EIO)
	})
}
