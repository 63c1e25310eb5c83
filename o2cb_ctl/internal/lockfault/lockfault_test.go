// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

func TestReadQueues(t *testing.T) {
	const holder = "LOCK:1,0,5,-1,1,1:1,0,0,0,0,0,0,0,0,2\n"
	resource := func(name, state, own string) string {
		return "NAME:" + name + "\nLRES:1,1," + state + ",0,0,0,0,0,0,0,3\nRMAP:\nLVBX:00\n" + holder + own + "\n"
	}
	text := resource("idle: 1", "0", "LOCK:1,0,0,-1,7,7:1,0,0,0,0,0,0,0,0,2\n") +
		resource("converting", "0", "LOCK:1,1,0,5,7,7:2,0,0,0,0,0,0,0,0,2\n") +
		resource("blocked", "0", "LOCK:1,2,5,-1,7,7:3,0,0,0,0,0,0,0,0,2\n") +
		resource("recovering", "2", "LOCK:1,0,0,-1,7,7:4,0,0,0,0,0,0,0,0,2\n") +
		resource("foreign", "0", "")
	path := filepath.Join(t.TempDir(), "locking_state")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	q := readQueues(path, 7)
	for name, want := range map[string]bool{
		"idle: 1": false, "foreign": false, "missing": false,
		"converting": true, "blocked": true, "recovering": true,
	} {
		if slices.ContainsFunc(q.pending, named("shop", name).mayBe) != want {
			t.Errorf("%s: want pending to be %v", name, want)
		}
	}
	if !q.complete || readQueues(path+".missing", 7).complete {
		t.Error("the queues must be complete with debugfs, and incomplete without")
	}
}

// Without debugfs, any open that may be queued explains the other waits for its lock.
func TestWithoutQueued(t *testing.T) {
	m := machine{status: libo2cb.Status{Cluster: &libo2cb.ClusterStatus{}}}
	m.status.Stack.DLMFS = t.TempDir()
	for _, domain := range []string{"shop", "other"} {
		if err := os.Mkdir(filepath.Join(m.status.Stack.DLMFS, domain), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	suspect := sleeper{lock: named("shop", "a")}
	for other, wantStuck := range map[sleeper]bool{
		{lock: named("shop", "a")}:                      true,
		{lock: named("shop", "b"), mayQueue: true}:      true,
		{lock: target{domain: "other"}, mayQueue: true}: true,
		{lock: target{domain: "shop"}, mayQueue: true}:  false,
		{lock: named("shop", "a"), mayQueue: true}:      false,
		{lock: named("renamed", "a"), mayQueue: true}:   false,
		{mayQueue: true}: false,
	} {
		if left := m.withoutQueued([]sleeper{suspect}, []sleeper{suspect, other}); slices.Contains(left, suspect) != wantStuck {
			t.Errorf("beside %+v, the suspects are %+v", other, left)
		}
	}
}

func TestHasFailingNode(t *testing.T) {
	for name, test := range map[string]struct {
		live, connected bool
		overdue         []int
		want            bool
	}{
		"up":          {true, true, nil, false},
		"dead":        {false, false, nil, false},
		"unreachable": {true, false, nil, true},
		"overdue":     {true, true, []int{0}, true},
	} {
		nodes := []libo2cb.NodeStatus{{Live: &test.live, Connected: &test.connected}}
		status := libo2cb.Status{Cluster: &libo2cb.ClusterStatus{Nodes: nodes}, Fencing: fence.Report{Overdue: test.overdue}}
		if got := hasFailingNode(status); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestIsRecovering(t *testing.T) {
	const thread = "[<0>] dlm_recovery_thread+0x1/0x2 [ocfs2_dlm]\n[<0>] kthread+0x1/0x2"
	for stack, want := range map[string]bool{
		thread:                            false,
		"[<0>] msleep+0x1/0x2\n" + thread: true,
		"[<0>] dlm_remaster_locks+0x1/0x2 [ocfs2_dlm]\n" + thread: true,
		"[<0>] worker_thread+0x1/0x2":                             false,
	} {
		if isRecovering(stack) != want {
			t.Errorf("want %v for\n%s", want, stack)
		}
	}
}

func TestIsForeignRead(t *testing.T) {
	const take = unix.O_CLOEXEC | unix.O_NOFOLLOW
	for name, c := range map[string]struct {
		flags        uint64
		byPath, want bool
	}{
		"cat":               {0, true, true},
		"a backup in Go":    {take, true, true},
		"tar":               {take | unix.O_NONBLOCK | unix.O_NOCTTY, false, true},
		"libo2dlm":          {take, false, false},
		"a try of libo2dlm": {take | unix.O_NONBLOCK, false, false},
		"the C library":     {unix.O_CREAT, true, false},
		"a writer":          {unix.O_RDWR, true, false},
	} {
		if isForeignRead(c.flags, c.byPath) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}
