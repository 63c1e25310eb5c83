// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

var errDevice = errors.New("the device is broken")

func (s *site) serve(t *testing.T, set settings.Settings, protected bool) *Service {
	service := New(t.Context(), watch.New(t.Context(), s.self, s.cluster), silent.Or(nil), func() bool { return protected })
	service.Follow(t.Context(), &set)
	return service
}

// Beta falls silent after second 10, and is suspected in second 14.
func TestAutomaticFence(t *testing.T) {
	const slow = 8 * time.Second
	for name, tt := range map[string]struct {
		change         func(*site)
		setting, later string // O2CB_FENCE_AFTER at first, and from second 17 on
		command        bool
		off, ended     bool
	}{
		"it is dead":                     {off: true, ended: true},
		"a slow device":                  {change: func(s *site) { s.delay = slow }, off: true, ended: true},
		"the setting is never":           {setting: settings.Never},
		"a dry run":                      {setting: settings.DryRun},
		"a longer delay":                 {setting: "20"},
		"a command is fencing it":        {command: true},
		"the delay counts for pings too": {setting: "10", change: func(s *site) { s.pings.until = 20 }},
		"the dead time is over":          {change: func(s *site) { s.cluster.Timing.DeadThreshold = 2 }},
		"it has the lower number":        {change: func(s *site) { s.cluster.Nodes[0].Number = 2 }, off: true, ended: true},
		"it may act first on DRBD":       {change: func(s *site) { s.cluster.Nodes[0].Number = 2; s.cluster.Regions[0].Device = "drbd0" }},
		"it writes heartbeats":           {change: func(s *site) { s.beats.until = never }},
		"it answers pings":               {change: func(s *site) { s.pings.until = never }},
		"it sends data":                  {change: func(s *site) { s.data.until = never }},
		"it has dropped pings":           {change: func(s *site) { s.pings.until = 1 }},
		"it has closed its connection":   {change: func(s *site) { s.disconnected = true }},
		"this node's writes stall too":   {change: func(s *site) { s.ownBeats.until = 10 }},
		"this node's writes stalled":     {change: func(s *site) { s.ownBeats = activity{until: 10, resumes: 20} }},
		"the file is unusable":           {change: func(s *site) { s.fileErr = errDevice }},
		"the check has failed":           {change: func(s *site) { s.checkErr = errDevice }},
		"the device said it was off":     {change: func(s *site) { s.saysOff = true }},
		"the device fails":               {change: func(s *site) { s.offErr = errDevice }},
		"a heartbeat during the call":    {change: func(s *site) { s.delay = slow; s.beats.resumes = 17 }},
		"a ping during the call":         {change: func(s *site) { s.delay = slow; s.pings.resumes = 17 }},
		"data during the call":           {change: func(s *site) { s.delay = slow; s.data.resumes = 17 }},
		"a dry run during the call":      {change: func(s *site) { s.delay = slow }, later: settings.DryRun},
		"a dry run during a call that cannot be cancelled": {
			change: func(s *site) { s.delay = slow; s.cannotCancel = true },
			later:  settings.DryRun,
			off:    true, ended: true,
		},
		"a ping during a call that cannot be cancelled": {
			change: func(s *site) { s.delay = slow; s.cannotCancel = true; s.pings.resumes = 17 },
			off:    true,
		},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(10)
			if tt.change != nil {
				tt.change(s)
			}
			if tt.command {
				defer announceCommand(s.self, 1)()
			}
			service := s.serve(t, settings.Settings{FenceAfter: tt.setting}, true)
			if tt.later != "" {
				s.runUntil(17)
				service.Follow(t.Context(), &settings.Settings{FenceAfter: tt.later})
			}
			s.runUntil(25)
			if offs, _, note := s.result(); (offs > 0) != tt.off || (note.Cause == volume.Silence) != tt.ended {
				t.Errorf("it was switched off %d times, and the note is %+v", offs, note)
			}
		})
	}
}

// Beta is only paused, and the device switches another machine off. That must not happen at its next silence.
func TestWrongPlugIsUsedOnce(t *testing.T) {
	onSite(t, "paused", func(t *testing.T, s *site) {
		s.diesAfter(10)
		s.wrongPlug = true
		s.beats.resumes, s.pings.resumes, s.data.resumes = 20, 20, 20
		service := s.serve(t, settings.Settings{}, true)
		s.runUntil(60) // later than the next check of a failed device
		s.mu.Lock()
		s.offSince = 60
		s.mu.Unlock()
		s.runUntil(70)
		if offs, _, _ := s.result(); offs != 1 || service.Reports()[0].State != Failed {
			t.Errorf("it was switched off %d times, and the report is %+v", offs, service.Reports())
		}
	})
}

func TestDeviceState(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*site)
		state  string
	}{
		"on":              {func(*site) {}, Ready},
		"off":             {func(s *site) { s.saysOff = true; s.diesAfter(-1) }, Unchecked},
		"off but running": {func(s *site) { s.saysOff = true }, Failed},
		"broken":          {func(s *site) { s.checkErr = errDevice }, Failed},
		"off, later running": {func(s *site) {
			s.saysOff = true
			s.diesAfter(-1)
			s.beats.resumes, s.pings.resumes, s.data.resumes = 10, 10, 10
		}, Failed},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			tt.change(s)
			service := s.serve(t, settings.Settings{}, true)
			s.runUntil(22)
			if got := service.Reports(); len(got) != 1 || got[0].State != tt.state {
				t.Errorf("the report is %+v, want %s", got, tt.state)
			}
		})
	}
}

// Beta is fenced in second 14, so it may boot in second 44.
func TestAutomaticRestart(t *testing.T) {
	for name, tt := range map[string]struct {
		off, unprotected, command bool
		lastRestart               time.Duration // before the boot
		note                      volume.Fence  // that is there before the service acts
		ons                       int
	}{
		"after its own fence":      {ons: 1},
		"the setting is off":       {off: true},
		"a disk is not protected":  {unprotected: true},
		"a command is fencing it":  {command: true},
		"a restart in this hour":   {lastRestart: 50 * time.Minute},
		"a restart before that":    {lastRestart: 70 * time.Minute, ons: 1},
		"another node's fence":     {note: volume.Fence{By: 2, Cause: volume.Silence, Generation: 8}},
		"an administrator's fence": {note: volume.Fence{Cause: volume.Command, Generation: 8}},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(10)
			if tt.lastRestart != 0 {
				if err := writeRecord(s.self, "beta", restartRecord, uint64(s.boot.Add(-tt.lastRestart).Unix())); err != nil {
					t.Fatal(err)
				}
			}
			s.serve(t, settings.Settings{FenceRestart: !tt.off}, !tt.unprotected)
			s.runUntil(12)
			if tt.note.Cause != 0 {
				block := s.block()
				block.Generation, block.Fence = 0, tt.note
				s.mu.Lock()
				s.ended = block
				s.mu.Unlock()
			}
			s.runUntil(43)
			if _, ons, _ := s.result(); ons != 0 {
				t.Error("it was switched on before the dead time had passed")
			}
			if tt.command {
				defer announceCommand(s.self, 1)()
			}
			s.runUntil(80)
			if _, ons, _ := s.result(); ons != tt.ons {
				t.Errorf("it was switched on %d times, want %d", ons, tt.ons)
			}
		})
	}
}

// The service finds its note from before its start. If that is old, an administrator may be working on the machine.
func TestRestartAfterOldFence(t *testing.T) {
	for age, want := range map[time.Duration]int{time.Minute: 1, time.Hour: 0} {
		onSite(t, age.String(), func(t *testing.T, s *site) {
			s.diesAfter(-1)
			s.ended = s.block()
			s.ended.Generation = 0
			s.ended.Fence = volume.Fence{Cause: volume.Silence, Generation: 8, Time: s.boot.Add(-age).Unix()}
			s.serve(t, settings.Settings{FenceRestart: true}, true)
			s.runUntil(35)
			if _, ons, _ := s.result(); ons != want {
				t.Errorf("it was switched on %d times, want %d", ons, want)
			}
		})
	}
}

// Beta is switched off in second 14. No case shows that the device was wrong.
func TestDeviceStaysTrusted(t *testing.T) {
	for name, change := range map[string]func(*site){
		"the node boots again": func(s *site) { s.reboots = true; s.beats.resumes = 24 },
		"it boots, and leaves an old heartbeat": func(s *site) {
			s.reboots = true
			s.beats.resumes = 24
			s.addRegion(never, volume.Fence{Generation: 5})
		},
		"a heartbeat was in flight": func(s *site) { s.beats.resumes = 16; s.offSince = 16 },
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(10)
			s.wrongPlug = true // so that the script, and not the device, ends the heartbeats
			change(s)
			service := s.serve(t, settings.Settings{}, true)
			s.runUntil(30)
			if offs, _, _ := s.result(); offs == 0 || service.Reports()[0].State != Ready {
				t.Errorf("it was switched off %d times, and the report is %+v", offs, service.Reports())
			}
		})
	}
}

// changingDevice reports that the machine is on only in some seconds.
type changingDevice struct {
	siteDevice
	from, until int
	err         error // of the other reports
}

func (d changingDevice) Status(context.Context) (bool, error) {
	if d.second() < d.from || d.second() > d.until {
		return false, d.err
	}
	return true, nil
}

// In second 5 the file changes. Only the reports of the new device count.
func TestTrustFollowsChecks(t *testing.T) {
	for name, tt := range map[string]struct {
		device      changingDevice
		death, offs int
	}{
		"it never works":                  {changingDevice{from: never, err: errDevice}, 10, 0},
		"it works at the second check":    {changingDevice{from: 20, until: never, err: errDevice}, 40, 1},
		"it fails at the second check":    {changingDevice{until: 20, err: errDevice}, 620, 1},
		"it is wrong at the second check": {changingDevice{until: 20}, 620, 0},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(tt.death)
			service := s.serve(t, settings.Settings{}, true)
			s.runUntil(5)
			tt.device.site = s
			s.newDevice = tt.device
			service.Follow(t.Context(), &settings.Settings{})
			s.runUntil(tt.death + 8)
			if offs, _, _ := s.result(); offs != tt.offs {
				t.Errorf("it was switched off %d times, want %d", offs, tt.offs)
			}
		})
	}
}

// Beta falls silent after second 10. Node 2 has ended its heartbeat in another region, which this node also has.
func TestFenceInAnotherRegion(t *testing.T) {
	for name, tt := range map[string]struct {
		second  int // of node 2's note
		cause   volume.Cause
		setting string
		offs    int
		by      int // the author of the note that this node writes
	}{
		"the note is copied":              {second: 11, cause: volume.Command, offs: 1, by: 2},
		"the note ends the delay":         {second: 11, cause: volume.Silence, setting: "20", offs: 1, by: 2},
		"a watchdog's note is not copied": {second: 11, cause: volume.Watchdog, offs: 1},
		"an outdated note is not copied":  {second: 2, cause: volume.Command, offs: 1},
		"an outdated note ends no delay":  {second: 2, cause: volume.Silence, setting: "20"},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(10)
			s.addRegion(tt.second, volume.Fence{By: 2, Cause: tt.cause, Generation: 5})
			s.serve(t, settings.Settings{FenceAfter: tt.setting}, true)
			s.runUntil(18)
			if offs, _, note := s.result(); offs != tt.offs || note.By != tt.by || (note.Cause != 0) != (offs > 0) {
				t.Errorf("it was switched off %d times, and the note is %+v", offs, note)
			}
		})
	}
}

// Beta has the lower number. On DRBD it may be alive on its own copy of the disk, and gets to act first.
func TestVolumeAboveDRBD(t *testing.T) {
	for below, want := range map[string]int{"drbd0": 0, "sda": 1} {
		onSite(t, below, func(t *testing.T, s *site) {
			s.diesAfter(10)
			s.cluster.Nodes[0].Number = 2
			fixture.Write(t, s.self.Root, map[string]string{"sys/class/block/R/slaves/" + below + "/dev": ""})
			s.serve(t, settings.Settings{}, true)
			s.runUntil(20)
			if offs, _, _ := s.result(); offs != want {
				t.Errorf("it was switched off %d times, want %d", offs, want)
			}
		})
	}
}

// Beta may boot from second 44 on, but its disks are protected only later. After ten minutes an administrator may be working on it.
func TestRestartIsRetriedForTenMinutes(t *testing.T) {
	for name, tt := range map[string]struct {
		protectedFrom, ons int
		wallStep           time.Duration
	}{
		"soon":                       {protectedFrom: 50, ons: 1},
		"the wall clock has stepped": {protectedFrom: 50, wallStep: time.Hour, ons: 1},
		"too late":                   {protectedFrom: 650},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(10)
			s.wallStep = tt.wallStep
			var protected atomic.Bool
			service := New(t.Context(), watch.New(t.Context(), s.self, s.cluster), silent.Or(nil), protected.Load)
			service.Follow(t.Context(), &settings.Settings{FenceRestart: true})
			s.runUntil(tt.protectedFrom)
			if service.Reports()[0].LeftOff == "" {
				t.Error("the report does not say why the node is off")
			}
			protected.Store(true)
			s.runUntil(tt.protectedFrom + 35)
			if _, ons, _ := s.result(); ons != tt.ons || (service.Reports()[0].LeftOff == "") != (ons > 0) {
				t.Errorf("it was switched on %d times, and the report is %+v", ons, service.Reports())
			}
		})
	}
}

// The device has switched another machine off. A later note must not make it switch that machine on.
func TestWrongPlugIsNotSwitchedOn(t *testing.T) {
	onSite(t, "a second note", func(t *testing.T, s *site) {
		s.diesAfter(10)
		s.wrongPlug = true
		s.beats.resumes, s.pings.resumes, s.data.resumes = 20, 20, 20
		service := s.serve(t, settings.Settings{FenceRestart: true}, true)
		s.runUntil(30)
		block := s.block()
		block.Generation = 0
		block.Fence = volume.Fence{Cause: volume.Silence, Generation: 8, Time: time.Now().Unix()}
		s.mu.Lock()
		s.offSince, s.ended = 30, block
		s.mu.Unlock()
		s.runUntil(65)
		if _, ons, _ := s.result(); ons != 0 || service.Reports()[0].LeftOff == "" {
			t.Errorf("it was switched on %d times, and the report is %+v", ons, service.Reports())
		}
	})
}

// Beta may boot from second 44 on. A failed power-on is repeated after 30 s, and does not count as a restart in this hour.
func TestNumberOfPowerOns(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*site)
		ons    int
	}{
		"the node boots":          {func(s *site) { s.wrongPlug, s.reboots, s.beats.resumes = true, true, 50 }, 1},
		"the first attempt fails": {func(s *site) { s.failingOns = 1 }, 2},
		"all attempts fail":       {func(s *site) { s.failingOns = never }, 2},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(10)
			tt.change(s)
			s.serve(t, settings.Settings{FenceRestart: true}, true)
			s.runUntil(85)
			if _, ons, _ := s.result(); ons != tt.ons {
				t.Errorf("it was switched on %d times, want %d", ons, tt.ons)
			}
		})
	}
}

// slowDevice needs 20 s for each report after the first.
type slowDevice struct{ siteDevice }

func (d slowDevice) Status(ctx context.Context) (bool, error) {
	if d.second() == 0 {
		return true, nil
	}
	return true, d.Sleep(ctx, 20*time.Second)
}

// The device switches another machine off while its second check runs, from second 600 to 620.
func TestRunningCheckRestoresNoTrust(t *testing.T) {
	onSite(t, "paused", func(t *testing.T, s *site) {
		s.diesAfter(598)
		s.wrongPlug = true
		s.beats.resumes, s.pings.resumes, s.data.resumes = 608, 608, 608
		s.newDevice = slowDevice{siteDevice{s}}
		service := s.serve(t, settings.Settings{}, true)
		s.runUntil(625)
		if got := service.Reports()[0]; got.State != Failed {
			t.Errorf("the report is %+v", got)
		}
	})
}
