// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const never = time.Hour

// pair is node 0 with the real service, and a scripted node 1 that answers each message with a promise.
// Both write heartbeats to the reserved disk sda. The durations count from the boot.
type pair struct {
	fakeSoftdog
	boot    time.Time
	cluster *cluster.Cluster
	set     settings.Settings
	packets chan []byte

	ownBeatsEnd, readsEnd, regionEnd time.Duration
	otherBeatsEnd, answersEnd        time.Duration
	unmounts                         bool // node 0 ends its heartbeat cleanly
	unreserved, servesDisk           bool
	servers                          []netip.Addr
	otherKey, otherGeneration        uint64        // as its messages name them
	otherBeatsResume                 time.Duration // 0 for never
	answersResume                    time.Duration // 0 for never
	openTakes                        time.Duration
	inherits                         bool // a killed service has promised node 1 a reset
	fenceTakes                       time.Duration
	moreDisks                        int // besides sda

	mu                       sync.Mutex // guards the fields below
	promised, reset, fencing bool
	fences                   int
	log                      []string
	lastSent                 time.Duration
}

func nodeKey(node uint64) uint64 {
	return 0xcb<<56 | uint64(crc32.ChecksumIEEE([]byte("web"))&0xffff)<<40 | node<<32 | 1
}

func (p *pair) uptime() time.Duration { return time.Since(p.boot) }

func (p *pair) record(event *bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*event = true
}

func (p *pair) Wall() time.Time                                  { return time.Now() }
func (p *pair) Sleep(ctx context.Context, d time.Duration) error { return patience.Sleep(ctx, d) }
func (p *pair) Cluster() (*cluster.Cluster, error)               { return p.cluster, nil }
func (p *pair) Mounts() []host.Mount                             { return nil }
func (p *pair) Runs(*cluster.Cluster, string) bool               { return p.uptime() <= p.regionEnd }
func (p *pair) Servers(string) ([]netip.Addr, bool)              { return p.servers, p.servesDisk }
func (p *pair) Volume(string) (host.Volume, error)               { return pairVolume{pair: p}, nil }
func (p *pair) Reset(string)                                     { p.record(&p.reset) }

func (p *pair) OpenWatchdog(ctx context.Context) (host.Watchdog, error) {
	time.Sleep(p.openTakes)
	return p.fakeSoftdog.OpenWatchdog(ctx)
}

func (p *pair) Below(string) ([]host.Disk, error) {
	disks := []host.Disk{{ID: "sda", Name: "sda", Reservations: pairDisk{pair: p}}}
	for i := range p.moreDisks {
		name := fmt.Sprint("disk", i)
		disks = append(disks, host.Disk{ID: name, Name: name, Reservations: pairDisk{pair: p}})
	}
	return disks, nil
}

// Links is the first step of a fence. The active connection then ends it.
func (p *pair) Links(*cluster.Cluster) (map[int]time.Duration, error) {
	if p.uptime() > 5*time.Second { // earlier calls are from storage fencing
		p.mu.Lock()
		p.fencing = true
		p.fences++
		p.mu.Unlock()
		time.Sleep(p.fenceTakes)
	}
	return map[int]time.Duration{1: 0}, nil
}

func (p *pair) Send(_ netip.Addr, packet []byte) error {
	p.mu.Lock()
	p.lastSent = p.uptime()
	p.mu.Unlock()
	m, _ := Parse(packet)
	if m.Timeout != 0 {
		p.record(&p.promised)
	}
	if p.uptime() <= p.answersEnd || p.answersResume != 0 && p.uptime() >= p.answersResume {
		p.packets <- Message{
			From: 1, Sent: Stamp{2, time.Now()}, Heard: m.Sent, Wanted: true, Timeout: timeout,
			Keys: []uint64{p.otherKey}, Heartbeats: []uint64{digestOf(p.otherGeneration)},
		}.encode()
	}
	return nil
}

func (p *pair) Receive(ctx context.Context, got func([]byte)) error {
	for {
		select {
		case packet := <-p.packets:
			got(packet)
		case <-ctx.Done():
			return nil
		}
	}
}

type pairDisk struct {
	host.Reservations
	pair *pair
}

func (pairDisk) TellMultipathd(uint64) error { return nil }

func (pairDisk) Paths() []string     { return nil }
func (pairDisk) Contents() []string  { return []string{"sda"} }
func (pairDisk) Check() error        { return reservation.ErrUnsupported }
func (pairDisk) Holds(k uint64) bool { return k == nodeKey(0) }

func (d pairDisk) Read() (reservation.State, error) {
	return reservation.State{Keys: []uint64{nodeKey(0), nodeKey(1)}, Reserved: !d.pair.unreserved}, nil
}

type pairVolume struct {
	host.Volume
	pair *pair
}

func (pairVolume) Superblock() *volume.Volume { return &volume.Volume{UUID: "R"} }

func (v pairVolume) Heartbeats(int) ([]volume.Slot, error) {
	p := v.pair
	if p.uptime() > p.readsEnd {
		return nil, unix.EIO
	}
	block := func(node int, end time.Duration) volume.Slot {
		sequence := 100 + uint64(min(p.uptime(), end)/(2*time.Second))
		return volume.Slot{Number: node, Node: node, Valid: true, Generation: uint64(7 + node), Sequence: sequence, DeadTime: time.Minute}
	}
	own := block(0, p.ownBeatsEnd)
	if p.unmounts && p.uptime() > p.ownBeatsEnd {
		own.Generation = 0
	}
	if p.otherBeatsResume != 0 && p.uptime() >= p.otherBeatsResume {
		return []volume.Slot{own, block(1, never)}, nil
	}
	return []volume.Slot{own, block(1, p.otherBeatsEnd)}, nil
}

// The faults begin in second 10.
func TestService(t *testing.T) {
	const fault = 10 * time.Second
	type faults []func(*pair)
	split := func(p *pair) { p.answersEnd = fault }
	stall := func(p *pair) { p.ownBeatsEnd, p.readsEnd = fault, fault }
	otherStalls := func(p *pair) { p.otherBeatsEnd = fault }
	// arrives delivers a packet after the split. It has an unknown key, which would prevent the fence.
	arrives := func(from Stamp, cut int) func(*pair) {
		packet := Message{From: 1, Sent: from, Keys: []uint64{5}}.encode()
		return func(p *pair) { time.AfterFunc(fault+time.Second, func() { p.packets <- packet[:len(packet)-cut] }) }
	}
	for name, tt := range map[string]struct {
		faults                   faults
		promised, reset, fencing bool
	}{
		"all works":              {promised: true},
		"the network splits":     {faults: faults{split}, promised: true},
		"the disk stalls":        {faults: faults{stall}, promised: true},
		"this node is cut off":   {faults: faults{split, stall}, promised: true, reset: true},
		"it has unmounted":       {faults: faults{split, func(p *pair) { p.ownBeatsEnd, p.unmounts = fault, true }}, promised: true},
		"its region was removed": {faults: faults{split, func(p *pair) { p.regionEnd = fault }}, promised: true},

		"the other node dies":           {faults: faults{split, otherStalls}, promised: true, fencing: true},
		"it dies, and reads fail":       {faults: faults{split, otherStalls, func(p *pair) { p.readsEnd = fault + 5*time.Second }}, promised: true},
		"a late message arrives":        {faults: faults{split, otherStalls, arrives(Stamp{2, time.Unix(0, 0)}, 0)}, promised: true, fencing: true},
		"a truncated message arrives":   {faults: faults{split, otherStalls, arrives(Stamp{2, time.Unix(1<<32, 0)}, 1)}, promised: true, fencing: true},
		"a killed service has promised": {faults: faults{func(p *pair) { p.inherits, p.answersEnd, p.readsEnd = true, -1, -1 }}, reset: true},
		"the other node only stalls":    {faults: faults{otherStalls}, promised: true},
		"it used an unknown disk":       {faults: faults{split, otherStalls, func(p *pair) { p.otherKey++ }}, promised: true},
		"it named another heartbeat":    {faults: faults{split, otherStalls, func(p *pair) { p.otherGeneration++ }}, promised: true},
		"the other node serves sda":     {faults: faults{split, otherStalls, func(p *pair) { p.servers = []netip.Addr{p.cluster.Nodes[1].Address} }}},
		"this node serves sda":          {faults: faults{split, otherStalls, func(p *pair) { p.servesDisk = true }}},
		"the setting is off":            {faults: faults{split, otherStalls, func(p *pair) { p.set.WatchdogFencing = 0 }}},
		"storage fencing is off":        {faults: faults{func(p *pair) { p.set.StorageFencing = false }}},
		"a death is only logged":        {faults: faults{func(p *pair) { p.set.IfDeclaredDead = settings.Warn }}},
		"the disk is not reserved":      {faults: faults{func(p *pair) { p.unreserved = true }}},
		"softdog cannot be opened":      {faults: faults{func(p *pair) { p.openErr = unix.EBUSY }}},
		"softdog cannot be started":     {faults: faults{func(p *pair) { p.startErr = unix.EIO }}},
		"a region was never read": {faults: faults{func(p *pair) {
			p.cluster.Regions = append(p.cluster.Regions, cluster.Region{Name: "S", Device: "sda"})
		}}},
		"no own heartbeat is visible": {faults: faults{func(p *pair) { p.ownBeatsEnd = 0 }}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair()
				for _, add := range tt.faults {
					add(p)
				}
				s := p.start(t)
				time.Sleep(2 * fault)
				synctest.Wait()
				p.mu.Lock()
				if p.promised != tt.promised || p.reset != tt.reset || p.fencing != tt.fencing {
					t.Errorf("promised: %t, reset: %t, fencing: %t", p.promised, p.reset, p.fencing)
				}
				p.mu.Unlock()
				p.leave(s)
				if !p.fires.IsZero() {
					t.Error("softdog runs after the service has ended")
				}
			})
		})
	}
}

func TestPromisesEndOnRequest(t *testing.T) {
	for name, end := range map[string]func(*pair, *Service){
		"the service ends": func(_ *pair, s *Service) { go s.Leave() },
		"a death is only logged": func(p *pair, s *Service) {
			set := p.set
			set.IfDeclaredDead = settings.Warn
			s.Follow(&set)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair()
				s := p.start(t)
				time.Sleep(10 * time.Second)
				end(p, s)
				time.Sleep(2 * time.Second)
				synctest.Wait()
				p.mu.Lock()
				if !p.promised || p.reset || !p.fires.IsZero() {
					t.Errorf("promised: %t, reset: %t, softdog fires at %v", p.promised, p.reset, p.fires)
				}
				p.mu.Unlock()
				p.leave(s)
			})
		})
	}
}

// A message could postpone the other node's reset while the fence still relies on it. The fence runs from second 17 to 23.
func TestNoMessageDuringFence(t *testing.T) {
	for name, resume := range map[string]time.Duration{"it stays silent": 0, "it writes again": 19 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair()
				p.answersEnd, p.otherBeatsEnd = 10*time.Second, 10*time.Second
				p.otherBeatsResume, p.fenceTakes = resume, 6*time.Second
				s := p.start(t)
				time.Sleep(22 * time.Second)
				p.mu.Lock()
				if p.fences != 1 || p.lastSent > 17*time.Second {
					t.Errorf("%d fences have begun, and the last message was sent at %v", p.fences, p.lastSent)
				}
				p.mu.Unlock()
				time.Sleep(10 * time.Second)
				p.mu.Lock()
				if resumed := p.lastSent > 22*time.Second; resumed != (resume != 0) {
					t.Errorf("after the fence, the last message was sent at %v", p.lastSent)
				}
				p.mu.Unlock()
				p.leave(s)
			})
		})
	}
}

// A message has room for a limited number of keys. The other node could not exclude this one from the other disks.
func TestTooManyDisks(t *testing.T) {
	for disks, want := range map[int]bool{maxKeys: true, maxKeys + 1: false} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair()
			p.moreDisks = disks - 1
			s := p.start(t)
			time.Sleep(4 * time.Second)
			problem := s.Report().Problem
			p.leave(s)
			if p.promised != want || (problem == nil) != want {
				t.Errorf("with %d disks, promised: %t, problem: %+v", disks, p.promised, problem)
			}
		})
	}
}

// The disk stalls when the service is asked to stop, and the first messages are lost. Only a later one can end the promise.
func TestMessagesContinueWhileBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair()
		p.ownBeatsEnd, p.answersEnd, p.answersResume = 10*time.Second, 10*time.Second, 12*time.Second
		s := p.start(t)
		time.Sleep(10*time.Second + tick)
		go s.Leave()
		time.Sleep(10 * time.Second)
		p.leave(s)
		if !p.promised || p.reset {
			t.Errorf("promised: %t, reset: %t", p.promised, p.reset)
		}
	})
}

func TestSettingTakesEffectLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair()
		on := p.set
		p.set.WatchdogFencing = 0
		s := p.start(t)
		time.Sleep(5 * time.Second)
		synctest.Wait()
		report := s.Report()
		p.mu.Lock()
		if p.lastSent != 0 || report.Problem != nil {
			t.Errorf("while it is off, a message is sent at %v, and the report is %+v", p.lastSent, report)
		}
		p.mu.Unlock()
		s.Follow(&on)
		time.Sleep(5 * time.Second)
		p.leave(s)
		if !p.promised {
			t.Error("no promise was made")
		}
	})
}

// Opening softdog starts it. If the service ended before that, the machine would reset a minute later.
func TestLeaveAwaitsOpening(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair()
		p.openTakes = 5 * time.Second
		s := p.start(t)
		time.Sleep(2 * time.Second)
		p.leave(s)
		time.Sleep(p.openTakes)
		if p.open || !p.fires.IsZero() {
			t.Errorf("softdog is open: %t, and fires at %v", p.open, p.fires)
		}
	})
}

// leave ends the service. That always works without a heartbeat.
func (p *pair) leave(s *Service) {
	idle := *p.cluster
	idle.Regions = nil
	s.Watcher.Follow(&idle)
	s.Leave()
}

func newPair() *pair {
	return &pair{
		boot:    time.Now(),
		set:     settings.Settings{StorageFencing: true, WatchdogFencing: int(timeout.Seconds())},
		packets: make(chan []byte, 1),
		cluster: &cluster.Cluster{
			Name:    "web",
			Timing:  cluster.DefaultTiming(),
			Regions: []cluster.Region{{Name: "R", Device: "sda"}},
			Nodes:   []cluster.Node{{Local: true}, {Number: 1, Address: netip.MustParseAddr("192.0.2.2")}},
		},
		ownBeatsEnd: never, readsEnd: never, regionEnd: never, otherBeatsEnd: never, answersEnd: never,
		otherKey: nodeKey(1), otherGeneration: 8,
	}
}

func (p *pair) start(t *testing.T) *Service {
	m := host.Machine{System: p, Root: t.TempDir()}
	if err := os.MkdirAll(m.Path(host.RunDir), 0o755); err != nil {
		t.Fatal(err)
	}
	if p.inherits {
		text, err := json.Marshal(record{Boot: digest(nil), Timeout: timeout, Nodes: []int{1}})
		fixture.Must(t, err)
		fixture.File(t, m.Path(armedFile), string(text))
		fixture.Must(t, os.Chtimes(m.Path(armedFile), p.boot, p.boot.Add(timeout)))
	}
	w := watch.New(t.Context(), m, p.cluster)
	disks := keys.New(w, silent.Or(nil))
	disks.Follow(t.Context(), &p.set)
	s := Start(t.Context(), w, p, disks)
	s.Follow(&p.set)
	return s
}

// The deadline counts from the region whose heartbeat is oldest, because the other node may read only that one.
func TestOldestHeartbeatCounts(t *testing.T) {
	v := &watch.View{Regions: map[cluster.Region]*watch.Region{
		{Name: "A"}: {OwnGeneration: 7, OwnArrived: at(10)},
		{Name: "B"}: {OwnGeneration: 8, OwnArrived: at(20)},
		{Name: "C"}: {},
	}}
	for range 50 { // the regions have no fixed order
		if got := ownHeartbeats(v); !got.arrived.Equal(at(10)) || !got.unseen || got.idle {
			t.Fatalf("%+v", got)
		}
	}
}

// A new service has not read its regions yet. It must not take that for an unmount, and drop the promises that it has inherited.
func TestUnreadRegionIsNotIdle(t *testing.T) {
	if got := ownHeartbeats(&watch.View{Regions: map[cluster.Region]*watch.Region{{Name: "A"}: {}}}); got.idle {
		t.Errorf("%+v", got)
	}
}

// A block that never changes may be a snapshot's copy. The other node's real heartbeats would then go unseen.
func TestFrozenBlockAllowsNoFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair()
		p.answersEnd, p.otherBeatsEnd = 10*time.Second, 0
		s := p.start(t)
		time.Sleep(20 * time.Second)
		p.leave(s)
		p.mu.Lock()
		defer p.mu.Unlock()
		if log := strings.Join(p.log, "\n"); strings.Contains(log, "must have reset itself") {
			t.Errorf("a fence has begun: %s", log)
		}
	})
}
