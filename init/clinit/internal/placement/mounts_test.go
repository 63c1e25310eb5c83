// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/watch"
	"github.com/o2cb-go/o2cb/internal/mounts/mountsource"
)

// TestFailbackAwaitsSlowOwner: without the owner's mounts, a node with the wrong volume would request a failback.
func TestFailbackAwaitsSlowOwner(t *testing.T) {
	mounts := map[string]member.Mount{"/srv": {}}
	for name, c := range map[string]struct {
		report *member.Report
		after  time.Duration
		waits  bool
	}{
		"a late report":  {nil, 30 * time.Second, true},
		"slow checks":    {&member.Report{Unchecked: true}, 30 * time.Second, true},
		"failed checks":  {&member.Report{}, time.Second, true},
		"a whole report": {&member.Report{Mounts: mounts}, time.Second, false},
		"no report":      {nil, 2 * time.Minute, false},
	} {
		joined := time.Now()
		p := &Placement{
			Options: Options{Node: "beta", PollInterval: time.Second, Now: func() time.Time { return joined.Add(c.after) }},
			groups:  map[string]*clusterGroup{"web": {}},
			checks:  Checks{Mounts: mounts},
			view: member.View{Joined: joined, Groups: map[string]member.Group{"web": {Holder: "alpha"}},
				Reports: map[string]*member.Report{"alpha": c.report}},
		}
		p.trackOwnerMounts("web")
		if got := p.awaitsOwnerMounts("web"); got != c.waits {
			t.Errorf("%s: waits is %t", name, got)
		}
	}
}

// TestRenamedFolder: a bind mount whose folder may only have been renamed is reported, but does not block a failover.
func TestRenamedFolder(t *testing.T) {
	at := func(uuid, folder string) map[string]member.Mount {
		return map[string]member.Mount{"/app": {Source: mountsource.Source{UUID: uuid, Folder: folder}}}
	}
	for name, c := range map[string]struct {
		own, theirs map[string]member.Mount
		certain     bool
	}{
		"renamed by the owner": {at("A", "/www//deleted"), at("A", "/shop"), false},
		"renamed here":         {at("A", "/shop"), at("A", "/www//deleted"), false},
		"another folder":       {at("A", "/www/deleted"), at("A", "/shop"), true},
		"another volume":       {at("B", "/www//deleted"), at("A", "/shop"), true},
	} {
		p := &Placement{
			groups:  map[string]*clusterGroup{"web": {ownerMounts: ownerMounts{node: "alpha", mounts: c.theirs}}},
			checks:  Checks{Mounts: c.own},
			machine: watch.State{Mounts: map[string][]watch.Mount{"web": {{Path: "/app"}}}},
			index:   index{lines: map[string][]cltab.Line{"web": {{Mode: cltab.Test, Levels: "test,", Command: "mountpoint /app"}}}},
		}
		if o := p.mountObstacle("web"); o.Found == "" || o.Certain != c.certain {
			t.Errorf("%s: %+v", name, o)
		}
	}
}
