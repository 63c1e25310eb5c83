// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"fmt"
	"path"

	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// lookAtPower finds the fence files and the settings that the new machine gets from this one.
func (s *session) lookAtPower(ctx context.Context, m *members, n *newcomer) error {
	if !m.own.facts.Power || s.ownPower {
		return nil
	}
	p, err := call(ctx, m.own, machine.StepLookAtPower, append(namesOf(m.all), n.name))
	if err != nil || len(p.Files) == 0 && p.After == settings.DefaultFenceAfter && p.Restart != "true" {
		return err
	}
	if !n.facts.Power {
		s.leave(n.node, fmt.Sprintf("Its older o2cb cannot switch nodes off, so it did not get %s. Upgrade it, and type on %s:", fencefile.Dir, m.own.name), "clbuild")
		return nil
	}
	n.power = &p
	if len(p.Files) == 0 {
		return nil
	}
	s.leave(n.node, "It has the fence files now. Install their agents, and check there that it reaches the devices:", "o2cb_ctl fence --test")
	// The members lack a file that was written on this machine for the new one.
	if _, found := p.Files[n.name]; !found {
		s.leave(m.own, fmt.Sprintf("No node can switch %s off. Write %s, and type:", n.name, path.Join(fencefile.Dir, n.name)), "clbuild")
	} else if len(m.all) > 1 {
		s.leave(m.own, fmt.Sprintf("To make sure that the other members have %s too, type:", path.Join(fencefile.Dir, n.name)), "clbuild")
	}
	return nil
}

func describePower(p machine.Power) string {
	does := "get " + settings.FenceAfter + "=" + p.After
	if p.Restart != "" {
		does += " and " + settings.FenceRestart + "=" + p.Restart
	}
	if len(p.Files) > 0 {
		does += " and the files in " + fencefile.Dir
	}
	return does
}
