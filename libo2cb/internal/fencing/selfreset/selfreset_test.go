// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestEndedHeartbeat(t *testing.T) {
	const place = "(o2hb-8A3F01BC22,412,0):o2hb_check_own_slot:582 ERROR: "
	const mismatch = "Heartbeat generation mismatch on device (dm-3): expected(1:0xab, 0x64), "
	for line, want := range map[string]bool{
		place + mismatch + "ondisk(1:0x0, 0x64)":                                              true,
		place + mismatch + "ondisk(1:0x0, 0x20)":                                              true,  // a late write for an earlier boot
		place + mismatch + "ondisk(1:0xcd, 0x65)":                                             false, // another machine with this number
		place + mismatch + "ondisk(2:0x0, 0x64)":                                              false,
		place + mismatch + "ondisk(1:0x0, 0x0)":                                               false,
		"(o2hb-x,1,0):ocfs2_lookup:1 ERROR: file " + place + mismatch + "ondisk(1:0x0, 0x64)": false,
	} {
		if device, generation, ok := endedHeartbeat(line); ok != want || ok && (device != "dm-3" || generation != 0xab) {
			t.Errorf("%s: %q, %#x, %t", line, device, generation, ok)
		}
	}
}

// scripted is a mounted volume with one letter for each reading: s has this node's slot, - does not, g has it with another
// recovery generation, e is an error, and during u the volume is unmounted, which frees the slot.
type scripted struct {
	host.System
	readings  string
	unmounted atomic.Bool
	reason    string
}

type scriptedVolume struct {
	host.Volume
	*scripted
}

func (s *scripted) Sleep(ctx context.Context, d time.Duration) error { return patience.Sleep(ctx, d) }
func (s *scripted) StillMounted(host.Mount) bool                     { return !s.unmounted.Load() }
func (s *scripted) Volume(string) (host.Volume, error)               { return scriptedVolume{scripted: s}, nil }
func (s *scripted) Below(string) ([]host.Disk, error)                { return nil, nil }
func (s *scripted) Mounts() []host.Mount                             { return nil }
func (s *scripted) Reset(why string)                                 { s.reason = why }
func (s *scripted) Warnf(string, ...any)                             {}
func (s *scripted) Errorf(string, ...any)                            {}

func (scriptedVolume) Superblock() *volume.Volume { return &volume.Volume{Stack: stack.Label} }
func (scriptedVolume) DropJournals(int) error     { return nil }

func (v scriptedVolume) Slots(node int) (nodes []int, slot int, generation uint32, err error) {
	if node < 0 {
		return nil, -1, 0, nil
	}
	letter := byte('e')
	if v.readings != "" {
		letter, v.readings = v.readings[0], v.readings[1:]
	}
	switch letter {
	case 's':
		return []int{0, node}, 1, 7, nil
	case 'g':
		return []int{0, node}, 1, 8, nil
	case 'e':
		return nil, -1, 0, unix.EIO
	}
	v.unmounted.Store(letter == 'u')
	return []int{0}, -1, 0, nil
}

func TestWatchMount(t *testing.T) {
	for readings, want := range map[string]bool{
		"sss": false, "s--": true, "see--": true, "sgg": true, "ggg": false, "sgs": false,
		"s-s": false, "ssgs": false, "ss-s": false, "s-e": false, "su": false, "s-u": false, "------": false,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			system := &scripted{readings: readings}
			w := watch.New(ctx, host.Machine{System: system}, &cluster.Cluster{Nodes: []cluster.Node{{Number: 3, Local: true}}})
			(&Service{Watcher: w, log: system, resetIfDead: true}).watchMount(ctx, host.Mount{})
			if got := system.reason != ""; got != want {
				t.Errorf("%s: reset %t, want %t", readings, got, want)
			}
		})
	}
}
