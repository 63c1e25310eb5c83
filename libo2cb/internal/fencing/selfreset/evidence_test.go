// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const me, other = 1, 0

// node is a machine with heartbeats on sda and sdb. It receives the notices that it has sent.
type node struct {
	host.System
	service  *Service
	sda, sdb *watch.Region
	notices  [][]byte
	logLine  string
	resets   int
}

func (*node) Now() time.Time                                   { return time.Now() }
func (*node) Sleep(ctx context.Context, d time.Duration) error { return patience.Sleep(ctx, d) }
func (*node) Below(string) ([]host.Disk, error)                { return nil, nil }
func (*node) Mounts() []host.Mount                             { return nil }
func (n *node) Reset(string)                                   { n.resets++ }

func (n *node) Send(_ netip.Addr, notice []byte) error {
	n.notices = append(n.notices, notice)
	return nil
}

func (n *node) Receive(_ context.Context, got func([]byte)) error {
	for _, notice := range n.notices {
		got(notice)
	}
	return nil
}

func (n *node) FollowLog(_ context.Context, line func(string)) error {
	line(n.logLine)
	return nil
}

func heartbeat(number int, generation, sequence uint64) volume.Slot {
	return volume.Slot{Number: number, Node: number, Valid: true, Generation: generation, Sequence: sequence}
}

func fenced(number int) volume.Slot {
	return volume.Slot{Number: number, Node: number, Valid: true, Fence: volume.Fence{Generation: 7}}
}

// read lets the service read one block after the other.
func read(r *watch.Region, blocks ...volume.Slot) {
	for _, b := range blocks {
		r.Read(me, []volume.Slot{b}, time.Now(), time.Now())
	}
}

// newNode has seen its heartbeat 100 of generation 7 on sda. On sdb it has read a block of generation 8 only once.
func newNode(t *testing.T) *node {
	n := &node{sda: new(watch.Region), sdb: new(watch.Region)}
	c := &cluster.Cluster{Timing: cluster.DefaultTiming(), Nodes: []cluster.Node{{Number: other}, {Number: me, Local: true}}}
	w, log := watch.New(t.Context(), host.Machine{System: n, Root: t.TempDir()}, c), silent.Or(nil)
	w.Look(func(v *watch.View) {
		v.Regions[cluster.Region{Name: "A", Device: "sda"}], v.Regions[cluster.Region{Name: "B", Device: "sdb"}] = n.sda, n.sdb
	})
	read(n.sda, heartbeat(me, 7, 98), heartbeat(me, 7, 100))
	read(n.sdb, heartbeat(me, 8, 98))
	n.service = &Service{Watcher: w, log: log, keys: keys.New(w, log)}
	n.service.Follow(t.Context(), &settings.Settings{}, nil, false)
	return n
}

func (n *node) checkBlocks(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	n.service.watchBlocks(ctx)
}

func TestExpiryNotice(t *testing.T) {
	dead := cluster.DefaultTiming().DeadTime()
	for name, tt := range map[string]struct {
		region               string
		generation, sequence uint64
		hung                 time.Duration
		global, bothHang     bool
		resets               int
	}{
		"hung for the dead time":       {"A", 7, 100, dead, false, false, 1},
		"hung for less":                {"A", 7, 100, dead - time.Second, false, false, 0},
		"a later heartbeat was unread": {"A", 7, 128, dead, false, false, 1},
		"a much later heartbeat":       {"A", 7, 130, dead, false, false, 0},
		"an older copy":                {"A", 7, 98, dead, false, false, 0},
		"a copy with another UUID":     {"C", 7, 100, dead, false, false, 0},
		"another boot":                 {"A", 6, 100, dead, false, false, 0},
		"never seen to change":         {"B", 8, 98, dead, false, false, 0},
		"one global region hangs":      {"A", 7, 100, dead, true, false, 0},
		"all global regions hang":      {"A", 7, 100, dead, true, true, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t)
			s := n.service
			if tt.global {
				s.Online().HeartbeatMode = cluster.GlobalHeartbeat
			}
			if tt.bothHang {
				read(n.sdb, heartbeat(me, 8, 100))
			}
			time.Sleep(tt.hung)
			NotifyExpired(t.Context(), s.Machine, s.Online(), tt.region, heartbeat(me, tt.generation, tt.sequence), false)
			for range 100 { // the order of the regions is random
				s.receiveNotices(t.Context())
			}
			if n.resets != tt.resets {
				t.Errorf("%s: %d resets, want %d", name, n.resets, tt.resets)
			}
		})
	}
}

// Other versions read this notice. The value is from: printf 'o2cb-expired A 7 100' | sha256sum.
func TestNoticeLayout(t *testing.T) {
	n := newNode(t)
	NotifyExpired(t.Context(), n.service.Machine, n.service.Online(), "A", heartbeat(other, 7, 100), false)
	if want := binary.BigEndian.AppendUint64([]byte("o2cb-fenced\x01\x01"), 0x763d0becac909ce5); !bytes.Equal(n.notices[0], want) {
		t.Errorf("the notice is %q, want %q", n.notices[0], want)
	}
}

func TestEvidence(t *testing.T) {
	notice := func(magic string, values ...uint64) func(*testing.T, *node) {
		message, _ := binary.Append([]byte(magic+"\x00"), binary.BigEndian, values)
		return func(_ *testing.T, n *node) { n.notices = [][]byte{message[:len(message)-1], message} }
	}
	const thread = "(o2hb-A,1,0):o2hb_check_own_slot:582"
	logged := func(place string, generation int) func(*testing.T, *node) {
		return func(_ *testing.T, n *node) {
			n.logLine = fmt.Sprintf("%s ERROR: Heartbeat generation mismatch on device (sda): expected(1:%#x, 0x64), ondisk(1:0x0, 0x64)", place, generation)
		}
	}
	for name, tt := range map[string]struct {
		event  func(*testing.T, *node)
		resets int
	}{
		"a notice":                      {notice(noticeMagic, 5, 7), 1},
		"a notice for an earlier boot":  {notice(noticeMagic, 8), 0},
		"a notice for the generation 0": {notice(noticeMagic, 0), 0},
		"another packet":                {notice("", 7), 0},
		"a key was removed from a snapshot's disk": {func(t *testing.T, n *node) {
			NotifyRevoked(t.Context(), n.service.Machine, n.service.Online(), heartbeat(me, 7, 100), []uint64{0xcb})
		}, 0},
		"a note":                     {func(_ *testing.T, n *node) { read(n.sda, fenced(me)) }, 1},
		"a note for an earlier boot": {func(_ *testing.T, n *node) { read(n.sdb, fenced(me)) }, 0},
		"a clean stop":               {func(_ *testing.T, n *node) { read(n.sda, heartbeat(me, 0, 102)) }, 0},
		"the kernel's message":       {logged(thread, 7), 1},
		"a failed first write":       {logged(thread, 8), 0},
		"no generation yet":          {logged(thread, 0), 0},
		"a truncated message":        {func(t *testing.T, n *node) { logged(thread, 7)(t, n); n.logLine = strings.TrimSuffix(n.logLine, ")") }, 0},
		"another thread's message":   {logged("(cat,1,0):o2hb_check_own_slot:582", 7), 0},
		"another function's message": {logged("(o2hb-A,1,0):ocfs2_lookup:1", 7), 0},
		"the setting only warns": {func(t *testing.T, n *node) {
			n.service.Follow(t.Context(), &settings.Settings{IfDeclaredDead: settings.Warn}, nil, false)
			read(n.sda, fenced(me))
		}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t)
			tt.event(t, n)
			n.service.receiveNotices(t.Context())
			n.service.watchKernelLog(t.Context())
			n.checkBlocks(t)
			if n.resets != tt.resets {
				t.Errorf("%s: %d resets, want %d", name, n.resets, tt.resets)
			}
			if logtext.KeyRemoved.Matches(n.service.Evidence()) {
				t.Errorf("%s: the evidence says that the disks were protected", name)
			}
		})
	}
}

// New must watch each source of evidence, although one is usually enough.
func TestEachSourceIsWatched(t *testing.T) {
	for name, event := range map[string]func(*node){
		"note":   func(n *node) { read(n.sda, fenced(me)) },
		"notice": func(n *node) { sendNotices(n.service.Machine, n.service.Online(), cluster.Node{}, []uint64{7}) },
		"log": func(n *node) {
			n.logLine = "(o2hb-A,1,0):o2hb_check_own_slot:582 ERROR: Heartbeat generation mismatch on device (sda): expected(1:0x7, 0x64), ondisk(1:0x0, 0x64)"
		},
		"key": func(*node) {},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t)
			event(n)
			s := New(t.Context(), n.service.Watcher, n.service.log, n.service.keys)
			synctest.Wait()
			s.keys.OnLostKey("sda")
			if first := s.Evidence(); logtext.PartlyFenced.Matches(first) != (name == "key") || n.resets != 0 {
				t.Errorf("%s: the first evidence is %q, with %d resets before the settings are known", name, first, n.resets)
			}
		})
	}
}

func TestNoticesEndWithNextHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		read(n.sda, fenced(other))
		for range 2 {
			n.checkBlocks(t)
			if len(n.notices) != 1 || n.resets != 0 {
				t.Errorf("%d notices and %d resets, want 1 and 0", len(n.notices), n.resets)
			}
			read(n.sdb, heartbeat(other, 9, 200), heartbeat(other, 9, 202))
		}
	})
}

// observed is a scripted mount that records what is done to it.
type observed struct {
	*scripted
	super func() volume.Volume // at each open

	drops, demotions atomic.Int32
}

type observedVolume struct {
	scriptedVolume
	mount *observed
	super volume.Volume
}

func (o *observed) Volume(string) (host.Volume, error) {
	return observedVolume{scriptedVolume{scripted: o.scripted}, o, o.super()}, nil
}

func (v observedVolume) Superblock() *volume.Volume    { return &v.super }
func (v observedVolume) Demote(host.Mount, bool) error { v.mount.demotions.Add(1); return nil }

func (v observedVolume) DropJournals(except int) error {
	if except == me {
		v.mount.drops.Add(1)
	}
	return nil
}

func TestCareOfMount(t *testing.T) {
	for name, tt := range map[string]struct {
		readings, stack  string
		replaced, demote bool
		drops, demotions int32
	}{
		"mounted":                    {readings: "ssssssss", drops: 3},
		"with a fast failover":       {readings: "ssssssss", demote: true, drops: 3, demotions: 1},
		"a changing slot map":        {readings: "---ssss", demote: true, drops: 3},
		"without a slot":             {readings: "--------", demote: true, drops: 3},
		"one reading after an error": {readings: "se-s", drops: 3},
		"unmounted":                  {readings: "su--", drops: 1},
		"a volume of Pacemaker":      {readings: "s--", stack: "pcmk"},
		"the device has new data":    {readings: "s--", replaced: true, drops: 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer cancel()
			o := &observed{scripted: &scripted{readings: tt.readings}, super: func() volume.Volume {
				v := volume.Volume{Stack: cmp.Or(tt.stack, stack.Label)}
				if tt.replaced {
					v.UUID = time.Now().String()
				}
				return v
			}}
			w := watch.New(ctx, host.Machine{System: o}, &cluster.Cluster{Nodes: []cluster.Node{{Number: me, Local: true}}})
			s := &Service{Watcher: w, log: o, mounts: host.Workers[host.Mount]{}}
			s.Follow(ctx, &settings.Settings{}, []host.Mount{{}}, tt.demote)
			<-ctx.Done()
			synctest.Wait()
			if o.reason != "" || o.drops.Load() != tt.drops || o.demotions.Load() != tt.demotions {
				t.Errorf("%s: reset %q, %d drops and %d demotions", name, o.reason, o.drops.Load(), o.demotions.Load())
			}
		})
	}
}

// lateDisk is a scripted mount whose device cannot be opened at first.
type lateDisk struct {
	*scripted
	from time.Time
}

func (d lateDisk) Volume(device string) (host.Volume, error) {
	if time.Now().Before(d.from) {
		return nil, unix.EIO
	}
	return d.scripted.Volume(device)
}

func TestReplayAfterFailedOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		d := lateDisk{&scripted{readings: "s--"}, time.Now().Add(5 * time.Second)}
		s := &Service{Watcher: watch.New(ctx, host.Machine{System: d}, &cluster.Cluster{Nodes: []cluster.Node{{Number: me, Local: true}}}), log: d}
		s.watchMount(ctx, host.Mount{Device: "sda"})
		if got := s.Evidence(); got != logtext.JournalReplayed.With("sda") {
			t.Errorf("the evidence is %q", got)
		}
	})
}

// A packet can be lost, and the receiver needs time to reset.
func TestNoticesSpanOneSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, block, began := newNode(t), heartbeat(other, 7, 100), time.Now()
		NotifyExpired(t.Context(), n.service.Machine, n.service.Online(), "A", block, true)
		NotifyRevoked(t.Context(), n.service.Machine, n.service.Online(), block, []uint64{0xcb})
		if took := time.Since(began); len(n.notices) != 10 || took != 2*time.Second {
			t.Errorf("two calls send %d notices in %v", len(n.notices), took)
		}
	})
}
