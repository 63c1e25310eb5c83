// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// messages is the log of a service.
type messages struct {
	mu    sync.Mutex
	lines []string
}

func (l *messages) Errorf(format string, args ...any) { l.Warnf(format, args...) }

func (l *messages) Warnf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

// faulty is a mounted volume on which some operations fail.
type faulty struct {
	*scripted
	nodes                       []int // in the slot map
	openErr, demoteErr, dropErr error
	dropsRace                   bool // only every second drop fails
	drops                       int
}

type faultyVolume struct {
	scriptedVolume
	*faulty
}

func (f *faulty) Volume(string) (host.Volume, error) { return faultyVolume{faulty: f}, f.openErr }

func (v faultyVolume) Slots(int) ([]int, int, uint32, error) { return v.nodes, 0, 0, nil }
func (v faultyVolume) Demote(host.Mount, bool) error         { return v.demoteErr }

func (v faultyVolume) DropJournals(int) error {
	v.drops++
	if v.dropsRace && v.drops%2 == 0 {
		return nil
	}
	return v.dropErr
}

// The administrator has to learn that a protection does not work, but only once.
func TestWarningsAboutMount(t *testing.T) {
	shared := []int{other, me}
	for name, tt := range map[string]struct {
		mount   faulty
		warning string
	}{
		"healthy":              {faulty{nodes: shared}, ""},
		"unreadable":           {faulty{openErr: unix.EIO}, "cannot watch the slot map"},
		"all drops fail":       {faulty{dropErr: unix.EIO}, "may lose writes"},
		"some drops fail":      {faulty{dropErr: unix.EIO, dropsRace: true}, ""},
		"a demotion fails":     {faulty{nodes: shared, demoteErr: unix.EIO}, "12 seconds longer"},
		"alone, so no attempt": {faulty{nodes: []int{me}, demoteErr: unix.EIO}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			tt.mount.scripted = new(scripted)
			log := new(messages)
			w := watch.New(ctx, host.Machine{System: &tt.mount}, &cluster.Cluster{Nodes: []cluster.Node{{Number: me, Local: true}}})
			s := &Service{Watcher: w, log: log, mounts: host.Workers[host.Mount]{}}
			s.Follow(ctx, &settings.Settings{}, []host.Mount{{}}, true)
			<-ctx.Done()
			synctest.Wait()
			warnedOnce := len(log.lines) == 1 && strings.Contains(log.lines[0], tt.warning)
			if tt.warning == "" && len(log.lines) > 0 || tt.warning != "" && !warnedOnce {
				t.Errorf("%s: the log has %q", name, log.lines)
			}
		})
	}
}

// A node that has only warned resets at the next evidence after the setting has changed.
func TestWarningThenReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := newNode(t), new(messages)
		n.service.log = log
		n.service.Follow(t.Context(), &settings.Settings{IfDeclaredDead: settings.Warn}, nil, false)
		read(n.sda, fenced(me))
		n.checkBlocks(t)
		n.service.Follow(t.Context(), &settings.Settings{}, nil, false)
		n.checkBlocks(t)
		n.checkBlocks(t)
		if n.resets != 1 || len(log.lines) != 1 || !strings.Contains(log.lines[0], "power it off now") {
			t.Errorf("%d resets, and the log has %q", n.resets, log.lines)
		}
	})
}

// Any program can send an echo request.
func TestShortNoticesAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.notices = [][]byte{nil, []byte(noticeMagic), []byte(noticeMagic + "\x00"), []byte(noticeMagic + "\x00\x07")}
		n.service.receiveNotices(t.Context())
		if n.resets != 0 {
			t.Error("the node resets")
		}
	})
}
