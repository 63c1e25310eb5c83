// SPDX-License-Identifier: Apache-2.0

package power

import (
	"cmp"
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func (s *site) command(t *testing.T, node string) *Command {
	c, err := Find(s.self, node, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCommands(t *testing.T) {
	off, confirm := (*Command).Off, (*Command).ConfirmOff
	test := func(c *Command, ctx context.Context) error { _, _, _, err := c.Test(ctx); return err }
	dead := func(s *site) { s.diesAfter(-1) }
	keyStays := func(s *site) { // the record of the disk cannot be read
		dead(s)
		s.disks = []host.Disk{{ID: "sda", Name: "sda"}}
		records := s.self.Path(host.RunDir)
		if err := errors.Join(os.Remove(records), os.WriteFile(records, nil, 0o600)); err != nil {
			t.Error(err)
		}
	}
	for name, tt := range map[string]struct {
		run    func(*Command, context.Context) error
		node   string
		change func(*site)
		offs   int
		cause  volume.Cause
		drill  uint64
		err    string
	}{
		"off, a running node":                {run: off, offs: 1, cause: volume.Command, drill: target},
		"off, it drops pings":                {run: off, change: func(s *site) { s.pings.until = -1 }, offs: 1, cause: volume.Command, drill: target},
		"off, it only answers pings":         {run: off, change: func(s *site) { s.beats.until = -1 }, offs: 1, cause: volume.Command, drill: target},
		"off, the write fails":               {run: off, change: func(s *site) { s.writeErr = errDevice }, offs: 1, err: "broken"},
		"off, a dead node":                   {run: off, change: dead, offs: 1, cause: volume.Command},
		"off, an untrusted agent":            {run: off, change: func(s *site) { dead(s); s.untrusted = errDevice }, offs: 1, cause: volume.Command},
		"off, the wrong plug":                {run: off, change: func(s *site) { s.wrongPlug = true }, offs: 1, err: "another machine"},
		"off, the device fails":              {run: off, change: func(s *site) { dead(s); s.offErr = errDevice }, err: "broken"},
		"off, the check fails":               {run: off, change: func(s *site) { s.checkErr = errDevice }, err: "broken"},
		"off, an unusable file":              {run: off, change: func(s *site) { s.fileErr = errDevice }, err: "broken"},
		"off, no file":                       {run: off, change: func(s *site) { s.noFile = true }, err: "has no fence device"},
		"off, only its connection is active": {run: off, change: func(s *site) { dead(s); s.data.until = never }, offs: 1, cause: volume.Command},
		"test offline":                       {run: test, change: func(s *site) { s.cluster = nil; s.saysOff = true }},
		"off, this node":                     {run: off, node: "alpha", err: "is this node"},
		"off, offline":                       {run: off, change: func(s *site) { s.cluster = nil }, err: "no cluster"},
		"confirm a dead node":                {run: confirm, change: dead, cause: volume.Confirmed},
		"confirm, its key stays":             {run: confirm, change: keyStays, cause: volume.Confirmed},
		"off, its key stays":                 {run: off, change: keyStays, offs: 1, err: "remove its key from sda"},
		"confirm, it writes":                 {run: confirm, change: func(s *site) { dead(s); s.beats.resumes = 4 }, err: "writes heartbeats"},
		"confirm, it answers":                {run: confirm, change: func(s *site) { dead(s); s.pings.resumes = 4 }, err: "answers pings"},
		"confirm on a stalled disk":          {run: confirm, change: func(s *site) { dead(s); s.ownBeats.until = 2 }, err: "proves nothing"},
		"confirm without a region":           {run: confirm, change: func(s *site) { dead(s); s.cluster.Regions = nil }, err: "runs no heartbeat"},
		"confirm this node":                  {run: confirm, node: "alpha", err: "is this node"},
		"test":                               {run: test},
		"test a node that is off":            {run: test, change: func(s *site) { dead(s); s.saysOff = true }},
		"test the wrong plug":                {run: test, change: func(s *site) { s.saysOff = true }, err: "but it is running"},
		"test this node's plug":              {run: test, node: "alpha", change: func(s *site) { s.saysOff = true }, err: "but it is running"},
		"test an untrusted agent":            {run: test, change: func(s *site) { s.untrusted = errDevice }, err: "broken"},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			if tt.change != nil {
				tt.change(s)
			}
			err := tt.run(s.command(t, cmp.Or(tt.node, "beta")), t.Context())
			if tt.err != "" {
				fixture.Says(t, err, tt.err)
			} else if err != nil {
				t.Error(err)
			}
			if offs, _, note := s.result(); offs != tt.offs || note.Cause != tt.cause || note.Drill != tt.drill {
				t.Errorf("it was switched off %d times, and the note is %+v", offs, note)
			}
			if got := readRecord(s.self, "beta", drillRecord); got != tt.drill {
				t.Errorf("the recorded drill is %d, want %d", got, tt.drill)
			}
		})
	}
}

// A start that waits for a node has no region yet, so only the network can show that the node runs.
func TestConfirmationReachesStart(t *testing.T) {
	for name, tt := range map[string]struct {
		answers     bool
		age, silent time.Duration
		proven      bool
	}{
		"a long silence":   {silent: time.Minute, proven: true},
		"a short silence":  {silent: time.Second},
		"an old proof":     {age: proofLife + time.Second, silent: time.Minute},
		"the node answers": {answers: true, silent: time.Minute},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.cluster.Regions = nil
			s.diesAfter(-1)
			if tt.answers {
				s.pings.resumes = 4
			}
			defer AnnounceWait(s.self, 1)()
			if err := s.command(t, "beta").ConfirmOff(t.Context()); (err != nil) != tt.answers {
				t.Errorf("the error is %v", err)
			}
			time.Sleep(tt.age)
			if got := ProvenOff(s.self, 1, tt.silent); got != tt.proven {
				t.Errorf("ProvenOff returns %t", got)
			}
		})
	}
}

// A write of the fence may be in flight for the dead time, and would end the heartbeat of the next boot.
func TestOnAwaitsDeadTime(t *testing.T) {
	for name, tt := range map[string]struct {
		on, known   bool
		rest        int64 // the second that the service reports
		second, ons int
	}{
		"it is on":                 {on: true},
		"the fence is old":         {known: true, ons: 1},
		"the fence is recent":      {known: true, rest: 10, second: 10, ons: 1},
		"the time is unknown":      {second: 30, ons: 1},
		"the wait keeps extending": {known: true, rest: never, second: 60, ons: 1},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.saysOff = !tt.on
			_, err := s.command(t, "beta").On(t.Context(), func() (time.Time, bool) { return time.Unix(tt.rest, 0), tt.known })
			if _, ons, _ := s.result(); err != nil || ons != tt.ons || s.second() != tt.second {
				t.Errorf("%d calls until second %d: %v", ons, s.second(), err)
			}
		})
	}
}

func TestResetSparesRunningNode(t *testing.T) {
	for name, tt := range map[string]struct {
		dataUntil    int
		disconnected bool
		expires      int64
		err          error
	}{
		"silent":           {dataUntil: -1, expires: 11},
		"no connection":    {dataUntil: -1, disconnected: true, expires: 11},
		"it sends data":    {dataUntil: never, expires: 11, err: errSentData},
		"an expired proof": {dataUntil: -1, expires: 9, err: errExpired},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(-1)
			s.data.until = tt.dataUntil
			s.disconnected = tt.disconnected
			s.runUntil(10)
			r := Reset{Node: 1, Expires: time.Unix(tt.expires, 0), Blocks: map[cluster.Region]liveness.Block{region("R"): {Slot: s.block()}}}
			err := r.Declare(t.Context(), s.self, s.cluster, nil)
			if _, _, note := s.result(); !errors.Is(err, tt.err) || (note.Cause == volume.Watchdog) != (tt.err == nil) {
				t.Errorf("the note is %+v: %v", note, err)
			}
		})
	}
}

// The last note decides whether the node is switched on again.
func TestSecondNote(t *testing.T) {
	for _, tt := range []struct {
		first, second volume.Cause
		nextBoot      bool // the first note is for a later heartbeat than the second proof
		replaced      bool
	}{
		{first: volume.Silence, second: volume.Command, replaced: true},
		{first: volume.Silence, second: volume.Command, nextBoot: true},
		{first: volume.Watchdog, second: volume.Silence, replaced: true},
		{first: volume.Silence, second: volume.Silence},
		{first: volume.Silence, second: volume.Watchdog},
		{first: volume.Command, second: volume.Silence},
		{first: volume.Command, second: volume.Confirmed},
	} {
		m, last, _ := provenOff(t)
		machine := host.Machine{System: m, Root: t.TempDir()}
		prove := func(by int, cause volume.Cause) proof {
			blocks := map[cluster.Region]liveness.Block{region("S"): {Slot: slotOf(last.raw, 1)}}
			return proof{Machine: machine, node: 1, blocks: blocks, note: volume.Fence{By: by, Cause: cause}}
		}
		second := prove(3, tt.second)
		if tt.nextBoot {
			last.beat(200, 9)
		}
		for _, p := range []proof{prove(2, tt.first), second} {
			if _, err := p.declare(t.Context(), &cluster.Cluster{}, nil); err != nil {
				t.Fatal(err)
			}
		}
		if note := slotOf(last.raw, 1).Fence; (note.By == 3) != tt.replaced {
			t.Errorf("%+v: the note is %+v", tt, note)
		}
	}
}

func TestFailedConfirmationProvesNothing(t *testing.T) {
	onSite(t, "the write fails", func(t *testing.T, s *site) {
		s.diesAfter(-1)
		s.writeErr = errDevice
		defer AnnounceWait(s.self, 1)()
		if err := s.command(t, "beta").ConfirmOff(t.Context()); !errors.Is(err, errDevice) || ProvenOff(s.self, 1, time.Minute) {
			t.Errorf("the node counts as off: %v", err)
		}
	})
}

// Without a cluster, only the settings know the dead time. The default would be too short.
func TestOnOfflineAwaitsConfiguredDeadTime(t *testing.T) {
	onSite(t, "a threshold of 61", func(t *testing.T, s *site) {
		s.cluster, s.saysOff = nil, true
		fixture.Write(t, s.self.Root, map[string]string{"etc/default/o2cb": "O2CB_HEARTBEAT_THRESHOLD=61\n"})
		var told []string
		c, err := Find(s.self, "beta", func(message string) { told = append(told, message) })
		fixture.Must(t, err)
		_, err = c.On(t.Context(), func() (time.Time, bool) { return time.Time{}, false })
		if err != nil || s.second() != 120 || len(told) != 1 {
			t.Errorf("the wait ends in second %d with the messages %q: %v", s.second(), told, err)
		}
	})
}

func TestEndedWaitIsNotListed(t *testing.T) {
	onSite(t, "two waits", func(t *testing.T, s *site) {
		AnnounceWait(s.self, 1)()
		defer AnnounceWait(s.self, 2)()
		if got := Awaited(s.self); len(got) != 1 || got[0] != 2 {
			t.Errorf("the awaited nodes are %v", got)
		}
	})
}
