// SPDX-License-Identifier: Apache-2.0

package chaos

import (
	"errors"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/locks/chaos/history"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// TestChaos has programs use locks while they are killed and their nodes die. What
// C programs and ours make of the same locks comes first, while all nodes are well.
func TestChaos(t *testing.T) {
	outlive(t, cluster, func(tb lab.TB, c *lab.Cluster) {
		testTorture(tb, c)
		testStorm(tb, c)
	})
}

// TestBroken shows that broken libraries are found out. Their nodes are not fit for
// anything else afterwards. make test-all has one library for each kind of finding, make soak all.
func TestBroken(t *testing.T) {
	shown := make(map[error]bool)
	for _, f := range faults {
		if shown[f.found] && !rig.Soaking() {
			continue
		}
		shown[f.found] = true
		t.Run(f.name, func(t *testing.T) {
			outlive(t, cluster, func(tb lab.TB, c *lab.Cluster) { testBroken(tb, c, f.fault, f.found) })
		})
	}
}

// faults are broken libraries, and by what they are found out.
var faults = []struct {
	fault
	found error
}{
	// Claim and flock both keep the processes of a node apart. The claim stays exclusive while they ask:
	// without it they meet in the kernel, and one of them waits for ever.
	{fault{"no exclusion of processes", []piece{
		{"\terr := lockfd.Flock(fd, level.mode(), unix.LOCK_NB)\n\tif", "\tvar err error\n\tif"},
		{"done, err := try(); done {", "done, err := try(); done || err == nil {"},
		{"\tgot.claim = claimed\n", "\t_ = claimed.Convert(Shared.mode())\n\tgot.claim = claimed\n"},
	}}, history.ErrOverlap},
	{fault{"no exclusion of nodes", []piece{
		{"return inUse(m.state.Load())", "return !m.releasing && inUse(m.state.Load())"},
	}}, history.ErrOverlap},
	{fault{"no token", []piece{
		{"return (t | restarted) + 1", "return max(t, 2)"},
	}}, history.ErrRegister},
}

// testBroken runs a broken library until its history shows the fault.
func testBroken(tb lab.TB, c *lab.Cluster, f fault, found error) {
	const patience = 3 * time.Minute
	r := begin(tb, c, build(tb, f), f.name)
	var wrong []error
	for began := time.Now(); time.Since(began) < patience; {
		time.Sleep(200*time.Millisecond + time.Since(began)/4) // each check reads the whole history
		if wrong = r.checkSoFar(time.Since(began) / 8); errors.Is(errors.Join(wrong...), found) {
			tb.Logf("after %v: %s", time.Since(began).Round(time.Millisecond), first(wrong))
			return
		}
	}
	tb.Errorf("this library passed, want %q; found:\n%s", found, first(wrong))
}

func testStorm(tb lab.TB, c *lab.Cluster) {
	r := begin(tb, c, build(tb, none), "chaos", buildReleased(tb)...)
	time.Sleep(gust)
	if wrong := r.checkSoFar(gust / 8); len(wrong) != 0 { // TestBroken relies on this check
		tb.Errorf("%d violations before the first fault:\n%s", len(wrong), first(wrong))
	}
	r.storm(stormTime(tb, 12*time.Second))
	for n, end := r.recorded(), time.Now().Add(overtime); n < leastOperations && time.Now().Before(end); {
		before := n
		r.gusts(overtime / 60)
		if n = r.recorded(); n == before {
			tb.Fatalf("nobody got a lock for %v, and no node is away\n%s", overtime/60, r.hang(r.guests[0].alive()[0]))
		}
	}
	if wrong := r.end(); len(wrong) != 0 {
		tb.Errorf("%d violations:\n%s", len(wrong), first(wrong))
	}
	for _, how := range []history.How{history.Lease, history.Rejoined} {
		if r.history.Count()[how] == 0 {
			tb.Errorf("no program has succeeded with %v", how)
		}
	}
	if n := r.history.Len(); n < leastOperations {
		tb.Errorf("%d operations say too little, want %d", n, leastOperations)
	}
}
