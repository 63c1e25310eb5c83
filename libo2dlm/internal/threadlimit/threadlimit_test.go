// SPDX-License-Identifier: Apache-2.0

package threadlimit

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

func TestBudget(t *testing.T) {
	const most = 2048
	for name, c := range map[string]struct{ perCall, own, others, atLeast int }{
		"alone":                    {1, 10, 0, 1500},
		"two threads for a call":   {2, 10, 0, 750},
		"threads of its own":       {1, 600, 0, 900},
		"beside another process":   {1, 10, 1000, 500},
		"in a cgroup that is full": {1, 10, 2000, unchecked},
	} {
		threads := c.own
		b := Budget{read: func() (int, []limit) {
			return threads, []limit{{max: 10 * most, used: threads}, {max: most, used: threads + c.others}}
		}}
		for _, want := range []int{c.atLeast, c.atLeast / 2} { // the threads of the first round stay
			calls := 0
			for b.measured = (time.Time{}); calls < most && b.Acquire() == nil; calls++ {
				threads = max(threads, c.own+(calls+1)*c.perCall)
			}
			if err := b.AcquireOnThread(); !errors.Is(err, lockfd.ErrTooManyWaiters) || calls < want || threads+c.others >= most {
				t.Errorf("%s: %d calls with %d threads, and then %v", name, calls, threads, err)
			}
			for range calls {
				b.Release()
			}
		}
	}
}

func TestCgroupLimits(t *testing.T) {
	root := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text+"\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for dir, most := range map[string]string{"": "100", "a": "max", "a/b": "200", "pids": "300"} {
		write("sys/fs/cgroup/"+dir+"/pids.max", most)
		write("sys/fs/cgroup/"+dir+"/pids.current", "1")
	}
	for groups, want := range map[string][]int{"": nil, "0::/": {99}, "0::/a/b": {199, 99}, "3:cpu:/a\n2:pids:/docker/x": {299}} {
		write("proc/self/cgroup", groups)
		var free []int
		for _, l := range cgroupLimits(root) {
			free = append(free, l.max-l.used)
		}
		if !slices.Equal(free, want) {
			t.Errorf("%q: %v threads are free, want %v", groups, free, want)
		}
	}
}
