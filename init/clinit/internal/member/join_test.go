// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/split"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// fakeKernel records all calls that change something, in their order. The device of a region has the region's name.
type fakeKernel struct {
	recordingManager
	cluster  *cluster.Cluster
	live     liveNodes
	inDomain bool
	failing  string // the call that fails
}

var errCall = errors.New("the call has failed")

func (k *fakeKernel) call(name string) error {
	k.calls = append(k.calls, name)
	if name == k.failing {
		return errCall
	}
	return nil
}

func (k *fakeKernel) readCluster() (*cluster.Cluster, error) {
	if k.failing == "read" {
		return k.cluster, errCall
	}
	return k.cluster, nil
}

func (k *fakeKernel) liveNodes(*cluster.Cluster) liveNodes { return k.live }
func (k *fakeKernel) isInDomain() bool                     { return k.inDomain }
func (k *fakeKernel) heartbeats() heartbeatManager         { return &k.recordingManager }

func (k *fakeKernel) checkConnections(context.Context, *cluster.Cluster, split.Network, string) error {
	return k.call("check")
}

func (k *fakeKernel) startHeartbeat(_ context.Context, device string) error {
	return k.call("start " + device)
}

func (k *fakeKernel) leaveDomain(context.Context) error {
	err := k.call("leave")
	if err == nil {
		k.inDomain = false
	}
	return err
}

// clusterWith returns a cluster of two nodes with running regions.
func clusterWith(regions ...string) *cluster.Cluster {
	c := &cluster.Cluster{Nodes: []cluster.Node{{Number: 1, Local: true}, {Number: 2}}}
	for _, name := range regions {
		c.Regions = append(c.Regions, cluster.Region{Name: name, Device: name})
	}
	return c
}

// joinCase is the situation of a member before a join.
type joinCase struct {
	kernel      fakeKernel
	used        string // the regions in the record of the last daemon
	lost        bool   // that record says that the heartbeat was lost
	noRecord    bool   // the member has no RegionsFile
	noNetwork   bool
	groupsStay  bool // a cluster group is on this node
	daemonExits bool
}

func (c *joinCase) member(t *testing.T) *Member {
	k := &c.kernel
	o := Options{
		Log:  silent.Or(nil),
		Join: func(context.Context) (*libo2dlm.Domain, error) { return nil, k.call("join") },
		Vacate: func(lost bool) bool {
			if lost {
				_ = k.call("kill groups")
			}
			return lost || !c.groupsStay
		},
	}
	if !c.noNetwork {
		o.Network = struct{ split.Network }{} // only the kernel would use it
	}
	if !c.noRecord {
		o.RegionsFile = filepath.Join(t.TempDir(), "regions")
		fixture.Must(t, loadRegionUse(o.RegionsFile).save(strings.Fields(c.used), c.lost))
	}
	m := New(o)
	m.kernel = k
	return m
}

// outcome returns the calls so far, and the record that the next daemon would find.
func (c *joinCase) outcome(m *Member) string {
	record := loadRegionUse(m.RegionsFile)
	text := fmt.Sprint(strings.Join(c.kernel.calls, ", "), " -> ", record.Used)
	if record.Lost {
		text += " lost"
	}
	return text
}

func TestJoin(t *testing.T) {
	a, ab := clusterWith("A"), clusterWith("A", "B")
	global := clusterWith("A")
	global.HeartbeatMode = cluster.GlobalHeartbeat
	noDevice := &cluster.Cluster{Regions: []cluster.Region{{Name: "A"}}}
	for _, test := range []struct {
		name string
		joinCase
		want  string
		fails bool
	}{
		// The daemon uses no region.
		{name: "no record", kernel: fakeKernel{cluster: a}, noRecord: true, want: "join -> []"},
		{name: "no cluster", want: "join -> []"},
		{name: "an unreadable cluster", kernel: fakeKernel{cluster: a, failing: "read"}, want: "join -> []"},
		{name: "global heartbeat", kernel: fakeKernel{cluster: global}, want: "check, join -> []"},
		{name: "global heartbeat, and a join could split the domain", kernel: fakeKernel{cluster: global, failing: "check"},
			want: "check -> []", fails: true},

		// Without a heartbeat, this node would be alone in the domain, and acquire every group.
		{name: "no region", kernel: fakeKernel{cluster: clusterWith()}, want: " -> []", fails: true},
		{name: "a region without a device", kernel: fakeKernel{cluster: noDevice}, want: " -> []", fails: true},
		{name: "the last region has stopped", kernel: fakeKernel{cluster: clusterWith()}, used: "A", want: " -> [] lost", fails: true},

		// A daemon stays in the domain only if a heartbeat has run without a gap.
		{name: "the first join", kernel: fakeKernel{cluster: ab}, want: "leave, check, start A, start B, join -> [A B]"},
		{name: "no network", kernel: fakeKernel{cluster: a}, noNetwork: true, want: "leave, start A, join -> [A]"},
		{name: "a restart", kernel: fakeKernel{cluster: a, inDomain: true}, used: "A", want: "join -> [A]"},
		{name: "one of two regions has stopped", kernel: fakeKernel{cluster: a, inDomain: true}, used: "B A", want: "join -> [A]"},
		{name: "another region has replaced the used one", kernel: fakeKernel{cluster: a, inDomain: true}, used: "B",
			want: "kill groups, leave, check, start A, join -> [A]"},
		{name: "the region has started again", kernel: fakeKernel{cluster: a, inDomain: true}, lost: true,
			want: "kill groups, leave, check, start A, join -> [A]"},
		{name: "a region was used after the loss", kernel: fakeKernel{cluster: a, inDomain: true}, used: "A", lost: true,
			want: "kill groups, leave, check, start A, join -> [A]"},
		{name: "groups run without a record", kernel: fakeKernel{cluster: a, inDomain: true}, groupsStay: true,
			want: "start A, join -> [A]"},
		{name: "the old domain cannot be left", kernel: fakeKernel{cluster: a, inDomain: true, failing: "leave"}, lost: true,
			want: "kill groups, leave -> [] lost", fails: true},

		// A node outside the domain must not keep a heartbeat running. A node inside must.
		{name: "a join could split the domain", kernel: fakeKernel{cluster: ab, failing: "check"}, used: "A",
			want: "check, release A -> []", fails: true},
		{name: "the join fails", kernel: fakeKernel{cluster: a, failing: "join"},
			want: "leave, check, start A, join, release A -> []", fails: true},
		{name: "the join fails within the domain", kernel: fakeKernel{cluster: a, inDomain: true, failing: "join"}, used: "A",
			want: "join -> [A]", fails: true},
		{name: "the daemon exits during the join", kernel: fakeKernel{cluster: a, failing: "join"}, used: "A", daemonExits: true,
			want: "check, join -> [A]", fails: true},
		{name: "a region cannot be used", kernel: fakeKernel{cluster: ab, failing: "start A"},
			want: "leave, check, start A, start B, join -> [B]"},
	} {
		ctx, exit := context.WithCancel(t.Context())
		if test.daemonExits {
			exit()
		}
		m := test.member(t)
		_, err := m.join(ctx)
		if got := test.outcome(m); got != test.want || (err != nil) != test.fails {
			t.Errorf("%s: %v\ngot  %s\nwant %s", test.name, err, got, test.want)
		}
		exit()
	}
}

func TestUseRegions(t *testing.T) {
	ab := clusterWith("A", "B")
	global := clusterWith("A")
	global.HeartbeatMode = cluster.GlobalHeartbeat
	snapshot := liveNodes{"A": {1, 2}, "B": {1}}
	for _, test := range []struct {
		name string
		joinCase
		want string
	}{
		{name: "no record", kernel: fakeKernel{cluster: ab}, noRecord: true, want: " -> []"},
		{name: "no cluster", used: "A", want: " -> [A]"},
		{name: "an unreadable cluster", kernel: fakeKernel{cluster: ab, failing: "read"}, want: " -> []"},
		{name: "global heartbeat", kernel: fakeKernel{cluster: global}, want: " -> []"},
		{name: "a shared region", kernel: fakeKernel{cluster: ab, live: liveNodes{"A": {1, 2}, "B": {1, 2}}}, used: "A",
			want: "start B -> [A B]"},
		{name: "a private region", kernel: fakeKernel{cluster: ab, live: snapshot}, used: "A", want: " -> [A]"},
		{name: "a used region is private", kernel: fakeKernel{cluster: ab, live: snapshot}, used: "A B", want: "stop B -> [A]"},
		{name: "its stop is refused", kernel: fakeKernel{cluster: ab, live: snapshot, stopErrors: map[string]error{"B": errCall}},
			used: "A B", want: "stop B -> [A B]"},
	} {
		m := test.member(t)
		m.useRegions(t.Context())
		if got := test.outcome(m); got != test.want {
			t.Errorf("%s:\ngot  %s\nwant %s", test.name, got, test.want)
		}
	}
}

func TestReleaseRegions(t *testing.T) {
	c := joinCase{used: "A B"}
	m := c.member(t)
	err := m.ReleaseRegions(t.Context())
	if got, want := c.outcome(m), "release A, release B -> []"; got != want || err != nil {
		t.Errorf("got %s, want %s; %v", got, want, err)
	}
}

// A join waits for a region that a mount is starting. It never uses one that stays without a user, because that would
// start it again after an unmount.
func TestJoinAwaitsRegion(t *testing.T) {
	name := rand.Text()
	id, _, err := semaphore.Own(t.Context(), int32(crc32.ChecksumIEEE([]byte(name))), 2)
	fixture.Must(t, err)
	defer semaphore.Remove(id)
	for _, mountEnds := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			wait := regionTimeout
			if mountEnds {
				wait = time.Second
				time.AfterFunc(wait-time.Millisecond, func() {
					if err := semaphore.Do(id, time.Second, semaphore.Change{Number: 1, By: 1}); err != nil {
						t.Error(err)
					}
				})
			}
			c := joinCase{kernel: fakeKernel{cluster: clusterWith(name)}}
			m, began := c.member(t), time.Now()
			_, err := m.join(t.Context())
			if used := slices.Contains(m.regions.Used, name); used != mountEnds || time.Since(began) != wait || err != nil {
				t.Errorf("the mount ends: %t; after %v: %s, %v", mountEnds, time.Since(began), c.outcome(m), err)
			}
		})
	}
}
