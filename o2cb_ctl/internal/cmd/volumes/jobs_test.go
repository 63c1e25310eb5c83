// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
)

// TestAwaitMountJobs: the wait must end with the last list of jobs.
func TestAwaitMountJobs(t *testing.T) {
	const waits, runs, timeout = "1 a.mount start waiting\n", "1 a.mount start running\n", "timeout"
	lines := []fstab.Line{
		{Source: "/dev/a", Target: "/a", Type: "ocfs2"},
		{Source: "/dev/b", Target: "/a/b", Type: "ocfs2"},
		{Source: "host:/", Target: "/nfs", Type: "nfs"},
	}
	for name, c := range map[string]struct {
		lists []string
		want  string
	}{
		"another file system": {[]string{"2 nfs.mount start running"}, ""},
		"running":             {[]string{runs, runs, runs, ""}, ""},
		"waiting":             {[]string{waits, waits}, "/a /a/b"},
		"between two jobs":    {[]string{waits, runs, "3 a-b.mount start waiting", "3 a-b.mount start running", ""}, ""},
		"busy systemd":        {[]string{timeout, timeout, waits, waits}, "/a /a/b"},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			waiting, err := awaitMountJobs(t.Context(), t.TempDir(), lines, func() ([]byte, error) {
				if calls++; c.lists[calls-1] == timeout {
					return nil, context.DeadlineExceeded
				}
				return []byte(c.lists[calls-1]), nil
			})
			if got := strings.Join(escapedTargets(waiting), " "); err != nil || got != c.want || calls != len(c.lists) {
				t.Errorf("%s: got %q, %v after %d lists, want %q", name, got, err, calls, c.want)
			}
		})
	}
}
