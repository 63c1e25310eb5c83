// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"net/netip"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	never  = 1 << 20 // a second that no test reaches
	target = 9       // of the fence device
)

// activity lasts until the end of one second after the boot. It may resume in a later one.
type activity struct{ until, resumes int }

// last returns the last active second up to now.
func (a activity) last(now int) int {
	if a.resumes != 0 && now >= a.resumes {
		return now
	}
	return min(now, a.until)
}

// site is the node alpha, on the clock of package synctest. It shares the region R with beta, and has its fence device.
// The dead time is 30 s.
type site struct {
	host.System
	self    host.Machine
	cluster *cluster.Cluster
	boot    time.Time

	ownBeats           activity
	beats, pings, data activity // of beta
	disconnected       bool
	reboots            bool // its heartbeat resumes with a new generation
	writeErr           error
	disks              []host.Disk   // below each volume
	wallStep           time.Duration // how far the wall clock is ahead from second 20 on

	// blockInS returns beta's block in a second region, S. See addRegion.
	blockInS func() volume.Slot

	// The behaviour of the fence device.
	fileErr, checkErr, untrusted, offErr error
	saysOff, wrongPlug, cannotCancel     bool
	delay                                time.Duration
	noFile                               bool
	failingOns                           int // how many calls of On fail

	newDevice host.Device // replaces the device, as a changed file does

	mu        sync.Mutex // guards the fields below
	offSince  int
	offs, ons int
	ended     volume.Slot // the last block that alpha has written for beta
}

// onSite runs a test on a new site, where both nodes work.
func onSite(t *testing.T, name string, test func(t *testing.T, s *site)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &site{boot: time.Now(), ownBeats: activity{until: never}, offSince: never}
			s.diesAfter(never)
			s.self = host.Machine{System: s, Root: t.TempDir()}
			s.cluster = &cluster.Cluster{Name: "web", Timing: cluster.DefaultTiming(), Regions: []cluster.Region{region("R")},
				Nodes: []cluster.Node{{Name: "alpha", Local: true}, {Name: "beta", Number: 1}}}
			s.cluster.Timing.DeadThreshold = 16
			if err := os.MkdirAll(s.self.Path(host.RunDir), 0o755); err != nil {
				t.Fatal(err)
			}
			test(t, s)
		})
	})
}

func (s *site) diesAfter(second int) {
	s.beats.until = second
	s.pings.until = second
	s.data.until = second
}

func (s *site) second() int { return int(time.Since(s.boot).Seconds()) }

// runUntil lets all goroutines run until some second after the boot.
func (s *site) runUntil(second int) {
	time.Sleep(time.Until(s.boot.Add(time.Duration(second) * time.Second)))
	synctest.Wait()
}

// last returns the last second of one of beta's activities.
func (s *site) last(a activity) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return a.last(min(s.second(), s.offSince))
}

// result returns how often beta was switched off and on, and the note in its block.
func (s *site) result() (offs, ons int, note volume.Fence) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.offs, s.ons, s.ended.Fence
}

// block returns beta's heartbeat block.
func (s *site) block() volume.Slot {
	sequence := uint64(100 + s.last(s.beats)/2)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended.Sequence == sequence {
		return s.ended
	}
	block := volume.Slot{Number: 1, Node: 1, Valid: true, Generation: 8, Sequence: sequence}
	if s.reboots && s.second() >= s.beats.resumes {
		block.Generation++
	}
	return block
}

func (s *site) Now() time.Time                                   { return time.Unix(0, 0).Add(time.Since(s.boot)) }
func (s *site) Sleep(ctx context.Context, d time.Duration) error { return patience.Sleep(ctx, d) }
func (s *site) Mounts() []host.Mount                             { return nil }
func (s *site) Below(string) ([]host.Disk, error)                { return s.disks, nil }
func (s *site) Runs(*cluster.Cluster, string) bool               { return true }

func (s *site) Wall() time.Time {
	if s.second() >= 20 {
		return time.Now().Add(s.wallStep)
	}
	return time.Now()
}

func (s *site) Volume(device string) (host.Volume, error) {
	if device == "S" {
		return volumeS{siteVolume{site: s}}, nil
	}
	return siteVolume{site: s}, nil
}

func (s *site) Cluster() (*cluster.Cluster, error) {
	if s.cluster == nil {
		return nil, host.ErrOffline
	}
	return s.cluster, nil
}

// FenceFiles gives both nodes the same device.
func (s *site) FenceFiles(c *cluster.Cluster) map[int]host.FenceFile {
	if s.noFile {
		return nil
	}
	f := host.FenceFile{Device: siteDevice{s}, Agent: "fence_test", Target: target, Err: s.fileErr}
	if s.newDevice != nil {
		f.Device = s.newDevice
	}
	return map[int]host.FenceFile{c.Nodes[0].Number: f, 1: f}
}

func (s *site) Links(*cluster.Cluster) (map[int]time.Duration, error) {
	if s.disconnected {
		return nil, nil
	}
	return map[int]time.Duration{1: time.Duration(s.second()-s.last(s.data)) * time.Second}, nil
}

func (s *site) Ping(to []netip.Addr, _ time.Duration, answered func(netip.Addr)) error {
	if s.last(s.pings) == s.second() {
		answered(to[0])
	}
	return nil
}

type siteVolume struct {
	host.Volume
	site *site
}

func (siteVolume) Superblock() *volume.Volume { return &volume.Volume{UUID: "R"} }

func (v siteVolume) Heartbeats(int) ([]volume.Slot, error) {
	s := v.site
	own := volume.Slot{Valid: true, Generation: 7, Sequence: uint64(100 + s.ownBeats.last(s.second())/2), DeadTime: time.Minute}
	own.Number = s.cluster.Local().Number
	own.Node = own.Number
	return []volume.Slot{own, s.block()}, nil
}

func (v siteVolume) EditBlock(node int, edit func([]byte) bool) error {
	if v.site.writeErr != nil {
		return v.site.writeErr
	}
	if raw := imagetest.Block(v.site.block(), 512); edit(raw) {
		v.site.mu.Lock()
		defer v.site.mu.Unlock()
		v.site.ended = slotOf(raw, node)
	}
	return nil
}

// addRegion adds the region S, in which another node ends beta's heartbeat with a note in some second.
func (s *site) addRegion(second int, note volume.Fence) {
	s.cluster.Regions = append(s.cluster.Regions, region("S"))
	s.blockInS = func() volume.Slot {
		block := volume.Slot{Number: 1, Node: 1, Valid: true, Generation: note.Generation, Sequence: 100}
		if s.second() >= second {
			block.Generation = 0
			block.Fence = note
		}
		return block
	}
}

// volumeS has the region S. It ignores writes.
type volumeS struct{ siteVolume }

func (volumeS) Superblock() *volume.Volume             { return &volume.Volume{UUID: "S"} }
func (volumeS) EditBlock(int, func([]byte) bool) error { return nil }

func (v volumeS) Heartbeats(nodes int) ([]volume.Slot, error) {
	blocks, err := v.siteVolume.Heartbeats(nodes)
	blocks[1] = v.site.blockInS()
	return blocks, err
}

type siteDevice struct{ *site }

func (d siteDevice) Untrusted() error                     { return d.untrusted }
func (d siteDevice) Check(context.Context) error          { return d.checkErr }
func (d siteDevice) Status(context.Context) (bool, error) { return !d.saysOff, nil }

func (d siteDevice) Off(ctx context.Context) error {
	if d.offErr != nil {
		return d.offErr
	}
	if d.cannotCancel {
		ctx = context.WithoutCancel(ctx)
	}
	if err := patience.Sleep(ctx, d.delay); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.offs++
	if !d.wrongPlug {
		d.offSince = min(d.offSince, d.second())
	}
	return nil
}

func (d siteDevice) On(context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ons++
	if d.ons <= d.failingOns {
		return errDevice
	}
	return nil
}
