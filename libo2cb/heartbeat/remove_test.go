// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/overlap"
	"github.com/o2cb-go/o2cb/libo2cb/internal/regiontest"
)

// lockingNode has two regions, and a program that uses a lock domain. The other node needs the first region.
type lockingNode struct {
	*Keeper
	t              *testing.T
	fake           *fakeKernel
	region, second string
	joined, used   bool
	found          overlap.Comparison
	onCompare      func()
	rules          []overlap.Rule // of each comparison
	excluding      bool
	vacated        int
}

func newLockingNode(t *testing.T) *lockingNode {
	n := &lockingNode{t: t, second: regiontest.New(t), joined: true, used: true, found: alternatives(), onCompare: func() {}}
	n.fake, n.region = started(t, 1)
	n.fake.cluster.Regions = append(n.fake.cluster.Regions, cluster.Region{Name: n.second, Device: "sdb"})
	n.Keeper = New(n.fake, func(context.Context) error {
		n.vacated++
		if !n.excluding || !isLocked(decisionLock) {
			t.Error("a process can join, or another region can stop, during the decision")
		}
		if n.used {
			return unix.EBUSY
		}
		return nil
	}).Guarded(nil, func(context.Context) (func(), error) {
		n.excluding = true
		return func() { n.excluding = false }, nil
	})
	n.root = t.TempDir()
	n.Domains = func(context.Context) (bool, bool) { return n.joined, n.used }
	n.findOverlap = func(_ context.Context, _ string, _ []cluster.Node, _ cluster.Region, _ []cluster.Region, rule overlap.Rule) overlap.Comparison {
		if n.excluding {
			t.Error("a hung disk would block all joins")
		}
		n.rules = append(n.rules, rule)
		defer n.onCompare()
		return n.found
	}
	return n
}

func isLocked(name string) bool {
	id, _ := semaphore.Find(setKey(name))
	held, err := semaphore.Value(id, semMutex)
	return err == nil && held == 1
}

func (n *lockingNode) stopByHand() error {
	_, err := n.Stop(n.t.Context(), "web", n.region, Persistent)
	return err
}

// onRemove is a Kernel that calls a function before each removal.
type onRemove struct {
	Kernel
	call func()
}

func (k onRemove) RemoveRegion(clusterName, name string) error {
	k.call()
	return k.Kernel.RemoveRegion(clusterName, name)
}

func TestStateDuringRemoval(t *testing.T) {
	n := newLockingNode(t)
	n.used = false
	n.kernel = onRemove{n.fake, func() {
		if !n.excluding || !inTransition(n.region) {
			t.Error("a join, or the stop of another region, can rely on this one")
		}
	}}
	if err := n.stopByHand(); err != nil || n.excluding || n.vacated != 1 {
		t.Errorf("%v; excluding: %t; vacated: %d", err, n.excluding, n.vacated)
	}
}

func TestExclusionFails(t *testing.T) {
	n := newLockingNode(t)
	n.exclude = func(context.Context) (func(), error) { return nil, unix.ETIMEDOUT }
	if err := n.stopByHand(); !errors.Is(err, unix.ETIMEDOUT) || n.fake.regions() != 2 {
		t.Errorf("%v, %d regions", err, n.fake.regions())
	}
}

// A region that is starting or stopping is no alternative. The stop waits for it for a limited time.
func TestAlternativeInTransition(t *testing.T) {
	n := newLockingNode(t)
	n.found = alternatives(n.second)
	second, err := lockSet(t.Context(), n.second, baseWait)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		if _, err := n.Stop(t.Context(), "web", n.region, Persistent); !errors.Is(err, unix.EBUSY) {
			t.Fatalf("beside a region in transition: %v", err)
		}
		time.AfterFunc(FirstRegionTime, func() { _ = second.addReference(Persistent) })
		if _, err := n.Stop(t.Context(), "web", n.region, Persistent); err != nil {
			t.Errorf("after its start: %v", err)
		}
	})
}

// A region whose starter has died has no reference, and keeps running.
func TestAlternativeWithoutReference(t *testing.T) {
	n := newLockingNode(t)
	second, err := lockSet(t.Context(), n.second, baseWait)
	n.must(err)
	n.must(second.unlock())
	if inTransition(n.second) {
		t.Error("the region counts as starting or stopping")
	}
}

func TestHalfStartedIsNoAlternative(t *testing.T) {
	n := newLockingNode(t)
	n.found, n.fake.cluster.Regions[1].Device = overlap.Comparison{}, ""
	if err := n.stopByHand(); !errors.Is(err, unix.EBUSY) {
		t.Error(err)
	}
}

func TestRuleOfComparison(t *testing.T) {
	for why, want := range map[stopTrigger][2]overlap.Rule{ // without a domain, and with one
		explicitStop:    {overlap.AnyShared, overlap.LowerFirst},
		afterUnmount:    {overlap.AnyShared, overlap.OnlyMounted},
		backgroundRetry: {overlap.LowerFirst, overlap.LowerFirst},
		failedStart:     {overlap.AnyShared, overlap.AnyShared},
	} {
		n := newLockingNode(t)
		req := stopRequest{region: n.region, trigger: why}
		var comparison diskComparison
		for _, n.joined = range []bool{false, true} {
			comparison.update(t.Context(), n.Keeper, req, decision{cluster: &n.fake.cluster}, n.lockDomains(t.Context()))
		}
		n.Domains = nil
		comparison.update(t.Context(), n.Keeper, req, decision{cluster: &n.fake.cluster}, n.lockDomains(t.Context()))
		if [2]overlap.Rule(n.rules) != want || n.rules[2] != want[1] {
			t.Errorf("trigger %d: rules %v", why, n.rules)
		}
	}
}

// The other node stops the alternative just after the first comparison.
func TestOutdatedComparison(t *testing.T) {
	for name, event := range map[string]func(*lockingNode){
		"a third region stops": func(n *lockingNode) { _ = n.fake.RemoveRegion("web", "third") },
		"the decision is late": func(n *lockingNode) { n.fake.onRead = func() { time.Sleep(overlap.MaxAge + time.Second) } },
	} {
		n := newLockingNode(t)
		n.fake.cluster.Regions = append(n.fake.cluster.Regions, cluster.Region{Name: "third", Device: "sdc"})
		n.found = alternatives(n.second)
		n.onCompare = func() {
			n.found = alternatives()
			event(n)
		}
		synctest.Test(t, func(t *testing.T) {
			if _, err := n.Stop(t.Context(), "web", n.region, Persistent); !errors.Is(err, unix.EBUSY) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestEachDecisionIsLate(t *testing.T) {
	for _, isShared := range []bool{true, false} {
		n := newLockingNode(t)
		if n.found = (overlap.Comparison{}); isShared {
			n.found = alternatives(n.second)
		}
		n.fake.onRead = func() { time.Sleep(overlap.MaxAge + time.Second) }
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			if stopped, err := n.Stop(ctx, "web", n.region, Persistent); stopped == isShared || len(n.rules) > maxExpired {
				t.Errorf("shared %t: %v after %d comparisons", isShared, err, len(n.rules))
			}
		})
	}
}

// A region starts while the stop waits for the exclusion. Even if an earlier comparison names it, it is read again.
func TestRegionReturnsBeforeExclusion(t *testing.T) {
	n := newLockingNode(t)
	n.found = alternatives("third")
	exclude := n.exclude
	n.exclude = func(ctx context.Context) (func(), error) {
		n.fake.cluster.Regions = append(n.fake.cluster.Regions, cluster.Region{Name: "third", Device: "sdc"})
		return exclude(ctx)
	}
	if err := n.stopByHand(); err != nil || len(n.rules) != 2 {
		t.Errorf("%v after %d comparisons", err, len(n.rules))
	}
}

// The kernel needs up to two seconds to remove a region. A program that joined meanwhile would be left without a heartbeat.
func TestJoinsWaitDuringRemoval(t *testing.T) {
	n := newLockingNode(t)
	n.must(os.MkdirAll(filepath.Join(n.root, "run/o2cb"), 0o755))
	if err := n.stopByHand(); err == nil || dlmfs.IsStarting(n.root) {
		t.Errorf("the stop beside a lock ends with %v, or joins still wait", err)
	}
	n.used = false
	n.kernel = onRemove{n.fake, func() {
		if !dlmfs.IsStarting(n.root) {
			t.Error("a program can join during the removal")
		}
	}}
	if err := n.stopByHand(); err != nil || dlmfs.IsStarting(n.root) {
		t.Errorf("the stop ends with %v, or joins still wait", err)
	}
}

// A start that has begun beside the last region must keep the programs waiting when that one stops.
func TestStartBlocksJoinsBeforeRemoval(t *testing.T) {
	n := newLockingNode(t)
	n.must(os.MkdirAll(filepath.Join(n.root, "run/o2cb"), 0o755))
	n.used = false
	defer startlock.FollowStops(n.root)()
	if err := n.stopByHand(); err != nil || !dlmfs.IsStarting(n.root) {
		t.Errorf("the stop ends with %v, or a program can join during the start", err)
	}
}

// refusingKernel answers each removal with an error.
type refusingKernel struct {
	Kernel
	refusal error
	asked   int
}

func (k *refusingKernel) RemoveRegion(string, string) error {
	k.asked++
	return k.refusal
}

// Only EBUSY after a real unmount is temporary.
func TestOtherRefusalsAreNotRepeated(t *testing.T) {
	for name, tt := range map[string]struct {
		refusal                    error
		byHand, mounted, cancelled bool
	}{
		"a stop by hand":        {refusal: unix.EBUSY, byHand: true},
		"the volume is mounted": {refusal: unix.EBUSY, mounted: true},
		"another error":         {refusal: unix.EPERM},
		"a cancelled unmount":   {refusal: unix.EBUSY, cancelled: true},
	} {
		n := newLockingNode(t)
		n.used = false
		if tt.mounted {
			n.mount()
			n.must(n.stopByHand())
		}
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			kernel := &refusingKernel{Kernel: n.fake, refusal: tt.refusal}
			n.kernel = onRemove{kernel, func() {
				if tt.cancelled {
					cancel()
				}
			}}
			var err error
			if tt.byHand {
				_, err = n.Stop(ctx, "web", n.region, Persistent)
			} else {
				_, err = n.StopAfterUnmount(ctx, "web", n.region)
			}
			if !errors.Is(err, tt.refusal) || kernel.asked != 1 {
				t.Errorf("%s: %v after %d removals", name, err, kernel.asked)
			}
		})
		wantReferences(t, n.region, 1)
	}
}

func TestRegionVanishesDuringStop(t *testing.T) {
	n := newLockingNode(t)
	n.used = false
	n.kernel = &refusingKernel{Kernel: n.fake, refusal: unix.ENOENT}
	n.must(n.stopByHand())
	wantReferences(t, n.region, -1)
}

// A start that does not block joins itself would let programs join while its region is the only one.
func TestUnresponsiveStartKeepsRegion(t *testing.T) {
	n := newLockingNode(t)
	n.used = false
	n.must(os.MkdirAll(filepath.Join(n.root, "run/o2cb/starting"), 0o755)) // a folder, so that the start does not see that joins are blocked
	synctest.Test(t, func(t *testing.T) {
		defer startlock.FollowStops(n.root)()
		if stopped, err := n.Stop(t.Context(), "web", n.region, Persistent); stopped || err == nil || n.fake.regions() != 2 {
			t.Errorf("stopped: %t, %v, %d regions", stopped, err, n.fake.regions())
		}
	})
}

func TestRefusalWaitsOnlyForTransition(t *testing.T) {
	for name, tt := range map[string]struct {
		transition, retry bool
		timeout, want     time.Duration
	}{
		"no region in transition": {timeout: time.Hour},
		"a region in transition":  {transition: true, timeout: time.Hour, want: settleTime},
		"a cancelled stop":        {transition: true, timeout: 2100 * time.Millisecond, want: 2 * time.Second},
		"a retry":                 {transition: true, retry: true, timeout: time.Hour},
	} {
		n := newKeptRegion(t)
		if tt.transition {
			_, err := lockSet(t.Context(), n.second, baseWait)
			n.must(err)
		}
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
			defer cancel()
			began := time.Now()
			if tt.retry {
				n.retryOnce(ctx, "web", n.region)
			} else if _, err := n.Stop(ctx, "web", n.region, Persistent); !errors.Is(err, unix.EBUSY) {
				t.Errorf("%s: %v", name, err)
			}
			if took := time.Since(began).Truncate(time.Second); took != tt.want || n.fake.regions() != 2 {
				t.Errorf("%s: %d regions after %v", name, n.fake.regions(), took)
			}
		})
	}
}

// Without a lock domain, it does not matter what the other node stops meanwhile.
func TestComparisonWithoutDomainDoesNotExpire(t *testing.T) {
	n := newLockingNode(t)
	n.joined = false
	n.found = alternatives(n.second)
	n.fake.onRead = func() { time.Sleep(overlap.MaxAge + time.Second) }
	synctest.Test(t, func(t *testing.T) {
		if stopped, err := n.Stop(t.Context(), "web", n.region, Persistent); !stopped || len(n.rules) != 1 {
			t.Errorf("%v after %d comparisons", err, len(n.rules))
		}
	})
}

// Without debugfs a comparison takes seconds. A node that is in no lock domain blocks the joins instead.
func TestStopWithoutDomainReadsNoDisk(t *testing.T) {
	for _, trigger := range []stopTrigger{explicitStop, afterUnmount, failedStart} {
		n := newLockingNode(t)
		n.joined = false
		n.used = false
		n.must(os.MkdirAll(filepath.Join(n.root, "run/o2cb"), 0o755))
		n.kernel = onRemove{n.fake, func() {
			if !n.excluding || !dlmfs.IsStarting(n.root) {
				t.Errorf("trigger %d: a program can join during the removal", trigger)
			}
		}}
		n.must(n.stopFor(trigger))
		if len(n.rules) != 0 || n.vacated != 1 || n.fake.regions() != 1 {
			t.Errorf("trigger %d: %d comparisons, vacated: %d, %d regions", trigger, len(n.rules), n.vacated, n.fake.regions())
		}
		if n.excluding || dlmfs.IsStarting(n.root) {
			t.Errorf("trigger %d: joins still wait", trigger)
		}
	}
}

// stopFor stops the first region.
func (n *lockingNode) stopFor(trigger stopTrigger) error {
	_, err := n.withMutex(n.t.Context(), "web", n.region, func(s *semaphoreSet) (bool, error) {
		return n.stopLocked(n.t.Context(), stopRequest{set: s, clusterName: "web", region: n.region, trigger: trigger})
	})
	return err
}

func TestComparisonIsNotSkipped(t *testing.T) {
	for name, tt := range map[string]struct {
		change  func(*lockingNode)
		trigger stopTrigger
		vacated int
	}{
		"an idle domain":          {change: func(n *lockingNode) { n.joined = true }},
		"the domains are unknown": {change: func(n *lockingNode) { n.Domains = nil }},
		"a retry":                 {change: func(*lockingNode) {}, trigger: backgroundRetry},
		"a program joins first":   {change: func(n *lockingNode) { n.used = true }, vacated: 1},
		"debugfs": {change: func(n *lockingNode) {
			line := "1 0 0:7 / " + n.root + "/sys/kernel/debug rw - debugfs debugfs rw\n"
			fixture.Write(t, n.root, map[string]string{"proc/self/mountinfo": line})
		}},
	} {
		n := newLockingNode(t)
		n.joined = false
		n.used = false
		n.found = alternatives(n.second)
		tt.change(n)
		if err := n.stopFor(tt.trigger); err != nil || len(n.rules) != 1 || n.vacated != tt.vacated {
			t.Errorf("%s: %v after %d comparisons; vacated: %d", name, err, len(n.rules), n.vacated)
		}
	}
}

// A program takes a lock just after the stop has found no domain, and the other node shares only the stopping region.
func TestJoinBeforeEarlyExclusion(t *testing.T) {
	n := newLockingNode(t)
	n.joined = false
	exclude := n.exclude
	n.exclude = func(ctx context.Context) (func(), error) {
		n.joined = true
		return exclude(ctx)
	}
	err := n.stopFor(afterUnmount)
	if !errors.Is(err, unix.EBUSY) || n.fake.regions() != 2 || !slices.Equal(n.rules, []overlap.Rule{overlap.OnlyMounted}) {
		t.Errorf("%v, %d regions, rules %v", err, n.fake.regions(), n.rules)
	}
}

// Another stop holds the exclusion, and its disk hangs.
func TestEarlyExclusionTimesOut(t *testing.T) {
	n := newLockingNode(t)
	n.joined = false
	n.used = false
	n.found = alternatives(n.second)
	n.exclude = func(ctx context.Context) (func(), error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		stopped, err := n.Stop(t.Context(), "web", n.region, Persistent)
		if !stopped || n.vacated != 0 || time.Since(began) != earlyExclusionWait {
			t.Errorf("%v after %v; vacated: %d", err, time.Since(began), n.vacated)
		}
	})
}

// A region that is removed by hand during the stop cannot be compared with the others.
func TestRegionVanishesBeforeComparison(t *testing.T) {
	n := newLockingNode(t)
	n.used = false
	n.fake.onRead = func() {
		if isLocked(decisionLock) && isLocked(n.region) {
			_ = n.fake.RemoveRegion("web", n.region)
		}
	}
	if err := n.stopByHand(); err != nil && !errors.Is(err, ErrNotRunning) || len(n.rules) != 0 {
		t.Errorf("%v after %d comparisons", err, len(n.rules))
	}
	wantReferences(t, n.region, -1)
}

func TestStopWithoutLockDomainsReadsNoDisk(t *testing.T) {
	n := newLockingNode(t)
	if stopped, err := New(n.fake, nil).Stop(t.Context(), "web", n.region, Persistent); !stopped || err != nil {
		t.Errorf("%t, %v", stopped, err)
	}
}

// Other regions keep starting, as in a boot. A comparison that is repeated for that reason has not expired.
func TestChangingRegionsAreComparedAgain(t *testing.T) {
	n := newLockingNode(t)
	n.found = alternatives(n.second)
	n.onCompare = func() {
		if len(n.rules) <= maxExpired+1 {
			n.fake.cluster.Regions = append(n.fake.cluster.Regions, cluster.Region{Name: regiontest.New(t), Device: "sdc"})
		}
	}
	synctest.Test(t, func(t *testing.T) {
		if stopped, err := n.Stop(t.Context(), "web", n.region, Persistent); !stopped || n.vacated != 0 {
			t.Errorf("%v; vacated: %d", err, n.vacated)
		}
	})
}
