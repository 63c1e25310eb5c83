// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// TestRetryJoin: each case lists the results of mkdir. The last one ends the join.
func TestRetryJoin(t *testing.T) {
	for _, results := range [][]error{
		{nil},
		{unix.EHOSTDOWN, unix.EINTR, unix.EHOSTDOWN, nil},
		{unix.EHOSTDOWN, unix.ENOTCONN},
		slices.Repeat([]error{unix.EHOSTDOWN}, joinAttempts),
	} {
		calls := 0
		err := RetryJoin(func() error {
			calls++
			return results[calls-1]
		})
		if calls != len(results) || err != results[calls-1] {
			t.Errorf("%v: got %v after %d calls", results, err, calls)
		}
	}
}
