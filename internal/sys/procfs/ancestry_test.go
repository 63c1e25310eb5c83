// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestStartedByKernel(t *testing.T) {
	processes := map[int]struct {
		name          string
		parent, flags int
		want          bool
	}{
		1:  {name: "init"},
		10: {name: "shell", parent: 1},
		11: {name: "typed", parent: 10},
		20: {name: "kworker", parent: 2, flags: kernelThread, want: true},
		21: {name: "wrapper", parent: 20, want: true},
		22: {name: "wrapped", parent: 21, want: true},
	}
	files := map[string]string{}
	for pid, p := range processes {
		files[fmt.Sprintf("proc/%d/stat", pid)] = fmt.Sprintf("%d (%s) S %d 0 0 0 0 %d%s", pid, p.name, p.parent, p.flags, strings.Repeat(" 0", 13))
	}
	proc := New(fixture.Lay(t, files, nil))
	for pid, p := range processes {
		if got, err := proc.StartedByKernel(pid); got != p.want || err != nil {
			t.Errorf("%s: %t, %v", p.name, got, err)
		}
	}
}
