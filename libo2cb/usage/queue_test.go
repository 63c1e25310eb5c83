// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

func TestWaiterWithoutALockFile(t *testing.T) {
	t.Run("in the queue", func(t *testing.T) {
		testWaiterWith(t, "ROOT/dlm/dom/"+dlmfs.Queue("w2")+"02", " (waiting in the queue)")
	})
	t.Run("past the queue", func(t *testing.T) { testWaiterWith(t, "ROOT/dlm/dom", "") })
}

// Process 12 waits for a lock that has no file. Process 13 only has a memfd with such a name.
func testWaiterWith(t *testing.T, open, place string) {
	root := fixture.Lay(t, lockingMachine(), map[string]string{
		"proc/12/fd/3": waitingFile + "dom/w2 (deleted)",
		"proc/12/fd/4": open,
		"proc/13/fd/8": waitingFile + "invented/w2 (deleted)",
	})
	v := New(root, stack.New(root, nil))
	report, err := v.Locks(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	locks := report.Plain().Domains[0].Resources
	if l := locks[len(locks)-1]; l.Name != "w2" || List(l.Waiters) != "12 writer (in the kernel)"+place {
		t.Errorf("the locks are %+v", locks)
	}
	if _, err := report.Only("invented"); err == nil {
		t.Error("a memfd alone counts as a use of a domain")
	}
	users, _, err := v.Find(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	says(t, users, "process 12 (writer) waits in the kernel for a lock that another node holds: lock w2 of domain dom")
}

// A stopped process has only the slot of a request that has timed out. This node may have no file of the lock.
func TestTicketWithoutARequest(t *testing.T) {
	for _, lock := range []string{"res", "no file"} {
		files := lockingMachine()
		files["proc/16/comm"], files["proc/16/fdinfo/3"] = "late\n", openInfo
		files["proc/16/stat"], files["proc/16/task/16/stat"] = statOf("T"), statOf("T")
		root := fixture.Lay(t, files, map[string]string{"proc/16/fd/3": "ROOT/dlm/dom/" + dlmfs.Queue(lock) + "021"})
		report, err := New(root, stack.New(root, nil)).Locks(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		waiters := report.Waiters
		if lock == "res" {
			waiters = report.Plain().Domains[0].Resources[1].Waiters
		}
		if want := (LockWaiter{PID: 16, Command: "late", Queue: "first", Stopped: "signal", Resume: "kill -CONT 16"}); !slices.Contains(waiters, want) {
			t.Errorf("%s: the waiters are %+v", lock, waiters)
		}
	}
}

// A stopped process has only the gate of a request that has timed out.
func TestGateWithoutARequest(t *testing.T) {
	files := lockingMachine()
	files["proc/16/comm"], files["proc/16/fdinfo/3"] = "late\n", exclusiveInfo
	files["proc/16/stat"], files["proc/16/task/16/stat"] = statOf("T"), statOf("T")
	root := fixture.Lay(t, files, map[string]string{"proc/16/fd/3": "ROOT/dlm/dom/" + dlmfs.Gate("res")})
	report, err := New(root, stack.New(root, nil)).Locks(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := LockWaiter{PID: 16, Command: "late", Stopped: "signal", Resume: "kill -CONT 16"}
	if l := report.Plain().Domains[0].Resources[1]; !slices.Contains(l.Waiters, want) {
		t.Errorf("the lock is %+v", l)
	}
}

func TestExplainLeave(t *testing.T) {
	says(t, ExplainLeave(unix.EBUSY), "o2cb_ctl lock was killed", "scm_fds")
	for _, err := range []error{nil, unix.EACCES, ErrDomainsChange} {
		if got := ExplainLeave(err); got != err {
			t.Errorf("ExplainLeave(%v) = %v", err, got)
		}
	}
}
