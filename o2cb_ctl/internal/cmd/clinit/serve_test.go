// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"os"
	"testing"
)

func TestAnErrorOfSystemctlIsNoStop(t *testing.T) {
	for _, c := range []struct {
		failures int
		jobs     string
		restart  bool
		err      error
	}{
		{0, "42 clinit-end.service stop running\n", false, nil},
		{3, "42 clinit-end.service stop running\n", false, nil},
		{3, "42 clinit-end.service restart running\n", true, nil},
		{1000, "", false, os.ErrDeadlineExceeded},
	} {
		calls := 0
		restart, err := isRestart(func() ([]byte, error) {
			if calls++; calls <= c.failures {
				return nil, os.ErrDeadlineExceeded
			}
			return []byte(c.jobs), nil
		}, 0)
		if restart != c.restart || !errors.Is(err, c.err) {
			t.Errorf("%q after %d errors: restart %v, error %v", c.jobs, c.failures, restart, err)
		}
	}
}
