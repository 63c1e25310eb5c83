// SPDX-License-Identifier: Apache-2.0

package placement

import "strings"

// After a node has joined the cluster, it waits for the other nodes for a while. Meanwhile it leaves a free group to a
// preferred node that is still missing. Otherwise the first node to boot would take the groups of all others. The
// cluster is "formed" for this node when that wait is over.
//
// When the wait ends, Placement.formedFor is set to the time of the join. After a new join the two times differ, so a
// new wait begins.

// formPolls is for how many polls of the cluster a node waits for the others after it has joined.
const formPolls = 60

// Form ends this node's wait for the other nodes.
func (p *Placement) Form() {
	p.formedFor = p.view.Joined
	p.Changed()
}

// Formed reports whether this node waits for no other one.
func (p *Placement) Formed() bool { return p.formedFor == p.view.Joined }

// formIfReady calls Form once all nodes are present, formPolls have passed, or the lock domain is split.
func (p *Placement) formIfReady() {
	v := &p.view
	knowsNodes := !v.Joined.IsZero() && v.All != nil
	if !knowsNodes || p.Formed() {
		return
	}
	missing := v.Missing()
	mayStillJoin := len(missing) > 0 && len(v.Split) == 0 // the kernel never merges a split lock domain
	if mayStillJoin && p.Now().Sub(v.Joined) < formPolls*p.PollInterval {
		return
	}
	p.Form()
	if len(missing) > 0 {
		p.Log.Warnf("the cluster is formed without %s", strings.Join(missing, ", "))
	}
}
