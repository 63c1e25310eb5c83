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
		want     occasion
		err      error
	}{
		{0, "42 clinit-end.service stop running\n", stop, nil},
		{3, "42 clinit-end.service stop running\n", stop, nil},
		{3, "42 clinit-end.service restart running\n", restart, nil},
		{0, "42 clinit-end.service stop running\n7 shutdown.target start waiting\n", shutdown, nil},
		{0, "9 o2cb-cluster.service stop waiting\n42 clinit-end.service stop running\n", shutdown, nil},
		{0, "9 nginx.service restart waiting\n42 clinit-end.service stop running\n", stop, nil},
		{1000, "", noJob, os.ErrDeadlineExceeded},
	} {
		calls := 0
		got, err := awaitOccasion(func() ([]byte, error) {
			if calls++; calls <= c.failures {
				return nil, os.ErrDeadlineExceeded
			}
			return []byte(c.jobs), nil
		}, 0)
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%q after %d errors: occasion %v, error %v", c.jobs, c.failures, got, err)
		}
	}
}
