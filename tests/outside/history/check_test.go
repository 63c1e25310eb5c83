// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"
)

func at(seconds int) time.Duration { return time.Duration(seconds) * time.Second }

// failover is a case without a violation: alpha loses its power at 10 s, beta takes over at 80 s, and
// alpha is back at 120 s.
func failover() *Case {
	c := &Case{
		Fault: "cut", Disk: "plain", Nodes: []string{"alpha", "beta"}, Struck: at(10), Repaired: at(100), End: at(140),
		Allowed: Allowed{Nodes: []string{"alpha"}, Outage: at(90), Causes: []string{"disk"}},
		Earlier: map[string][]string{DB: {"old"}}, Stored: map[string][]string{DB: {"old"}},
		Why: []Why{{Node: "alpha", Cause: "silent"}},
	}
	for second := range 140 {
		add := func(e Event) {
			e.At = at(second)
			c.Events = append(c.Events, e)
			if e.Kind == Ack {
				c.Stored[e.Subject] = append(c.Stored[e.Subject], e.Text)
			}
		}
		down := second >= 10 && second < 80
		for i, node := range c.Nodes {
			if node == "alpha" && second >= 10 && second < 120 {
				continue
			}
			if node == "alpha" && second == 120 {
				add(Event{Kind: Boot, Node: node})
			}
			var has map[string]string
			if !down && (node == "alpha") == (second < 10) {
				has = map[string]string{DB: "7", "db-address": "a", Web: "7", "web-address": "b", NFS: "7", "nfs-address": "c"}
			}
			add(Event{Kind: Runs, Node: node, Has: has})
			add(Event{Kind: Says, Node: node, Subject: Status, Healthy: !down})
			add(Event{Kind: Says, Node: node, Subject: Clstat, Healthy: !down})
			if !down {
				add(Event{Kind: Ack, Node: node, Subject: Lock, Text: fmt.Sprintf("%d@%s", 2*second+i, node)})
			}
		}
		for _, client := range []string{DB, Web, NFS, NFSNames} {
			if !down {
				add(Event{Kind: Ack, Node: "delta", Subject: client, Text: fmt.Sprint(second)})
			}
		}
	}
	return c
}

// edit changes the events of one kind and node from one second up to another.
func edit(kind Kind, node string, from, to int, change func(*Event)) func(*Case) {
	return func(c *Case) {
		for i, e := range c.Events {
			if e.Kind == kind && e.Node == node && e.At >= at(from) && e.At < at(to) {
				change(&c.Events[i])
			}
		}
	}
}

// insert adds an event for each second from one up to another.
func insert(from, to int, e Event) func(*Case) {
	return func(c *Case) {
		for second := from; second < to; second++ {
			e.At = at(second)
			c.Events = append(c.Events, e)
		}
		slices.SortStableFunc(c.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	}
}

func TestCheck(t *testing.T) {
	silence := func(subject string) func(*Event) {
		return func(e *Event) {
			if e.Subject == subject {
				e.Kind = Failed
			}
		}
	}
	healthy := func(e *Event) { e.Healthy = true }
	fenced := func(allowed bool, node string) func(*Case) {
		return func(c *Case) { c.Allowed.Fenced = allowed; insert(70, 71, Event{Kind: Fenced, Node: node})(c) }
	}
	moves := func(waits map[string]time.Duration) func(*Case) {
		return func(c *Case) { c.Allowed.Moves = waits; insert(70, 71, Event{Kind: Reset, Node: "alpha"})(c) }
	}
	resumed := Event{Kind: Runs, Node: "alpha", Has: map[string]string{DB: "7", "db-address": "a"}}
	for name, test := range map[string]struct {
		change func(*Case)
		want   []string
	}{
		"nothing":                    {func(*Case) {}, nil},
		"a lost write":               {func(c *Case) { c.Stored[Web] = c.Stored[Web][1:] }, []string{"writes/web"}},
		"a lost earlier write":       {func(c *Case) { c.Stored[DB] = c.Stored[DB][1:] }, []string{"writes/db"}},
		"a lost rename":              {func(c *Case) { c.Stored[NFSNames][8] += OldName }, []string{"rename/nfs-names"}},
		"a lost older rename":        {func(c *Case) { c.Stored[NFSNames][2] += OldName }, []string{"writes/nfs-names"}},
		"a lost later rename":        {func(c *Case) { c.Stored[NFSNames][10] += OldName }, []string{"writes/nfs-names"}},
		"a lost renamed file":        {func(c *Case) { c.Stored[NFSNames][8] = "" }, []string{"writes/nfs-names"}},
		"an unacknowledged write":    {func(c *Case) { c.Stored[Web] = append(c.Stored[Web], "50") }, nil},
		"an unreadable ledger":       {func(c *Case) { c.Unread = map[string]string{NFSNames: "hangs"} }, []string{"read/nfs-names"}},
		"a damaged volume":           {func(c *Case) { c.Fsck = "[CLUSTER_ALLOC_BIT] Cluster 7\n" }, []string{"fsck/volume"}},
		"a resumed owner":            {insert(100, 110, resumed), []string{"owners/db", "owners/db-address"}},
		"a late report":              {insert(81, 83, resumed), nil},
		"a number counted twice":     {insert(90, 91, Event{Kind: Ack, Node: "beta", Subject: Lock, Text: "1@beta"}), []string{"owners/lock"}},
		"a lost NFS lock":            {insert(90, 91, Event{Kind: LostLock, Subject: NFS}), []string{"owners/nfs-lock"}},
		"a restart":                  {edit(Runs, "beta", 100, 140, func(e *Event) { e.Has[DB] = "8" }), []string{"restart/db"}},
		"a helper process":           {edit(Runs, "beta", 79, 80, func(e *Event) { e.Has = map[string]string{DB: "6"} }), nil},
		"a reset of the survivor":    {insert(70, 71, Event{Kind: Reset, Node: "beta"}), []string{"reset/node"}},
		"a reset of the victim":      {insert(70, 71, Event{Kind: Reset, Node: "alpha"}), nil},
		"a fenced survivor":          {fenced(true, "beta"), []string{"fence/node"}},
		"a fenced victim":            {fenced(true, "alpha"), nil},
		"a fence that is forbidden":  {fenced(false, "alpha"), []string{"fence/node"}},
		"a client that does not run": {func(c *Case) { c.Without = []string{NFS}; edit(Ack, "delta", 0, 140, silence(NFS))(c) }, nil},
		"a slow failover":            {func(c *Case) { c.Allowed.Outage = at(60) }, []string{"answer/db", "answer/web", "answer/nfs", "answer/nfs-names", "answer/lock"}},
		"waits as long as a move":    {moves(map[string]time.Duration{DB: at(40), Lock: at(40)}), nil},
		"waits longer than a move":   {moves(map[string]time.Duration{DB: at(40), Web: at(30), Lock: at(1)}), []string{"answer/lock", "answer/web"}},
		"a service that stays off":   {edit(Ack, "delta", 120, 140, silence(NFS)), []string{"answer/nfs"}},
		"a node that stays away":     {edit(Ack, "alpha", 120, 140, silence(Lock)), []string{"answer/lock"}},
		"healthy in an outage":       {edit(Says, "beta", 60, 61, healthy), []string{"health/status", "health/clstat"}},
		"healthy without a service": {func(c *Case) {
			edit(Ack, "delta", 80, 140, silence(Web))(c)
			edit(Says, "beta", 80, 135, func(e *Event) { e.Healthy = e.Subject == Status })(c)
			edit(Says, "alpha", 80, 135, func(e *Event) { e.Healthy = false })(c)
		}, []string{"answer/web", "health/status"}},
		"a defect that is not named": {func(c *Case) { c.Standby = []Trouble{{"drain", "healthy"}} }, []string{"standby/drain"}},
		"healthy at its start":       {edit(Says, "beta", 10, 50, healthy), nil},
		"healthy at its end":         {edit(Says, "beta", 75, 80, healthy), nil},
		"never healthy again":        {edit(Says, "beta", 130, 140, func(e *Event) { e.Healthy = e.Subject == Status }), []string{"recovery/clstat"}},
		"a command that hangs":       {edit(Says, "beta", 105, 140, silence(Status)), []string{"recovery/status"}},
		"the right cause":            {func(c *Case) { c.Why[0].Cause = "disk" }, nil},
		"no cause for a known reset": {func(c *Case) { c.Allowed.Explained = true }, []string{"why/cause"}},
		"a late fence":               {func(c *Case) { c.Watchdog = []Trouble{{Subject: "fence"}} }, []string{"watchdog/fence"}},
		"a wrong cause":              {func(c *Case) { c.Why[0].Cause = "network" }, []string{"why/cause"}},
		"a failed command":           {func(c *Case) { c.Commands = []Trouble{{"node-add", "status 1"}} }, []string{"command/node-add"}},
		"a node that needs help":     {func(c *Case) { c.Manual = []Trouble{{"reset", "alpha"}} }, []string{"manual/reset"}},
		"a late reset of the victim": {insert(200, 201, Event{Kind: Reset, Node: "alpha"}), []string{"reset/node"}},
		"a node that had to leave":   {func(c *Case) { c.Allowed.Clean = true; insert(70, 71, Event{Kind: Reset, Node: "alpha"})(c) }, []string{"reset/node"}},
		"a restart after the return": {edit(Runs, "alpha", 125, 130, func(e *Event) { e.Has = map[string]string{"other": "1"} }), []string{"restart/other"}},
		"a lost address":             {edit(Runs, "beta", 100, 104, func(e *Event) { delete(e.Has, "db-address") }), []string{"restart/db-address"}},
		"an observer that dies":      {edit(Runs, "beta", 90, 140, silence("")), []string{"record/node"}},
		"an observer that is blind":  {edit(Runs, "alpha", 0, 10, func(e *Event) { delete(e.Has, NFS) }), []string{"record/nfs"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := failover()
			test.change(c)
			found := Check(c)
			var keys []string
			for _, v := range found {
				keys = append(keys, v.Key())
			}
			if !slices.Equal(keys, test.want) {
				t.Errorf("found %q, want %q", found, test.want)
			}
		})
	}
}

func TestRecovery(t *testing.T) {
	ack := Event{Kind: Ack, Subject: Web}
	for name, test := range map[string]struct {
		change func(*Case)
		want   time.Duration
		ok     bool
	}{
		"a failover":           {func(*Case) {}, at(70), true},
		"an answer in flight":  {insert(10, 12, ack), at(70), true},
		"a client that passed": {insert(10, 80, ack), 0, true},
		"no answer":            {edit(Ack, "delta", 80, 140, func(e *Event) { e.Kind = Failed }), 0, false},
	} {
		c := failover()
		test.change(c)
		if got, ok := c.Recovery(Client{Name: Web}); got != test.want || ok != test.ok {
			t.Errorf("%s: got %v, %v; want %v, %v", name, got, ok, test.want, test.ok)
		}
	}
}
