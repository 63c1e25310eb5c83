// SPDX-License-Identifier: Apache-2.0

package placement

import "strings"

// formPolls is for how many polls a node waits for the others after it has joined. Until then it leaves a group to a
// preferred node that is still missing.
const formPolls = 60

// Form ends this node's wait for the other nodes.
func (p *Placement) Form() {
	p.formed = p.view.Joined
	p.Changed()
}

// Formed reports whether this node waits for no other one.
func (p *Placement) Formed() bool { return p.formed == p.view.Joined }

// formIfReady calls Form once all nodes are present, formPolls have passed, or the domain is split.
func (p *Placement) formIfReady() {
	v := &p.view
	if v.Joined.IsZero() || v.All == nil || p.formed == v.Joined {
		return
	}
	missing := v.Missing()
	mayStillJoin := len(missing) > 0 && len(v.Split) == 0
	if mayStillJoin && p.Now().Sub(v.Joined) < formPolls*p.PollInterval {
		return
	}
	p.Form()
	if len(missing) > 0 {
		p.Log.Warnf("the cluster is formed without %s", strings.Join(missing, ", "))
	}
}
