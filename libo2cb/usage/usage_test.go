// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// Of several o2cb_ctl lock each is known by its job.
func TestJob(t *testing.T) {
	root := fixture.Lay(t, map[string]string{"proc/7/comm": "o2cb_ctl\n", "proc/9/comm": "o2cb_ctl\n", "proc/10/comm": "vi\n"}, map[string]string{
		"proc/7/fd/0":  "/dev/null",
		"proc/7/fd/5":  "/memfd:o2cb-job ./deploy.sh now (deleted)",
		"proc/10/fd/5": "/memfd:o2cb-job x (deleted)",
	})
	v := New(root, stack.New(root, nil))
	for pid, want := range map[int]string{7: "./deploy.sh now", 9: "", 11: ""} {
		if got := v.job(pid, "o2cb_ctl"); got != want {
			t.Errorf("process %d runs %q, want %q", pid, got, want)
		}
	}
	if got := v.job(10, "vi"); got != "" {
		t.Errorf("an editor runs %q", got)
	}
}

// A process with several locks, or that asks for one whose file it has open, is named once.
func TestHoldersAreNamedOnce(t *testing.T) {
	got := listHolders([]Holder{
		{PID: 3, Command: "o2cb_ctl", Resource: ".gate.inv", Job: "./bill"}, {PID: 3, Command: "o2cb_ctl", Resource: "inv", Job: "./bill"},
		{PID: 4, Command: "writer", Resource: "a"}, {PID: 4, Command: "writer", Resource: "b"},
	})
	if want := "process 3 (o2cb_ctl: ./bill) asking for lock inv; process 4 (writer) with locks a, b"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
