// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"
)

func TestOverload(t *testing.T) {
	for _, c := range [][3]string{
		{"0.10 0.20 0.30 1/200 4711\n", "some avg10=0.00 avg60=90.00 avg300=0.00 total=1\n", ""},
		{"9000.00 0.20 0.30 1/9200 4711\n", "", ""}, // they wait for a disk
		{"0.10 0.20 0.30 9000/9200 4711\n", "", "9000 tasks compete for its processors"},
		{"", "some avg10=35.20 avg60=0.00 avg300=0.00 total=1\n", "tasks wait for memory 35% of the time"},
	} {
		f := New(t.TempDir())
		for _, err := range []error{os.MkdirAll(f.Path("proc/pressure"), 0o755),
			os.WriteFile(f.Path("proc/loadavg"), []byte(c[0]), 0o644), os.WriteFile(f.Path("proc/pressure/memory"), []byte(c[1]), 0o644)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := f.Overload(); got != c[2] {
			t.Errorf("%q: got %q", c, got)
		}
	}
}

// TestOverloadOfPinnedDaemon: the kernel counts the tasks of all processors, also of those that this process may not use.
func TestOverloadOfPinnedDaemon(t *testing.T) {
	f, usable := New(t.TempDir()), runtime.NumCPU()
	err := errors.Join(os.Mkdir(f.Path("proc"), 0o755), os.WriteFile(f.Path("proc/loadavg"), fmt.Appendf(nil, "1 1 1 %d/9999 1\n", 5*usable), 0o644))
	for i := range 2 * usable {
		err = errors.Join(err, os.MkdirAll(f.Path(fmt.Sprintf("sys/devices/system/cpu/cpu%d/topology", i)), 0o755))
	}
	if got := f.Overload(); got != "" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
