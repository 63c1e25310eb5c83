// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// preparation is what one node gets before its settings are written.
type preparation struct {
	*node
	machine.Preparation
}

// newPreparation returns what a node lacks. model is the node whose settings it gets. A member gets no sysctls: a script
// or a play that runs again after an upgrade must switch on nothing that can reset a node.
func newPreparation(r request, n, model *node) preparation {
	p := preparation{n, n.facts.Unprepared}
	p.Sysctls = maps.Clone(p.Sysctls)
	if n.isMember(r) {
		p.Sysctls = nil
	}
	// With these settings the administrator wants to examine a failed node, so it must not restart.
	s, _ := settings.Parse(machine.SettingsFile, []byte(model.facts.Settings))
	if f := model.facts.Fencing; s.FenceMethod == "panic" || f != nil && f.IfDeclaredDead == settings.Warn {
		delete(p.Sysctls, "kernel.panic")
	}
	return p
}

// describePreparations merges identical steps of several nodes.
func describePreparations(all ...preparation) (steps []Step) {
	add := func(n *node, does string) {
		if i := slices.IndexFunc(steps, func(s Step) bool { return s.Does == does }); i >= 0 {
			steps[i].Nodes = append(steps[i].Nodes, n.name)
		} else {
			steps = append(steps, Step{[]string{n.name}, does})
		}
	}
	for _, p := range all {
		if p.MoveSettings {
			add(p.node, "move the settings to "+machine.SettingsFile+", where an upgrade of ocfs2-tools does not erase them")
		}
		var values []string
		for _, name := range slices.Sorted(maps.Keys(p.Sysctls)) {
			values = append(values, name+"="+p.Sysctls[name])
		}
		if len(values) > 0 {
			add(p.node, "set "+strings.Join(values, " and ")+" in "+machine.SysctlFile+", so that a node whose kernel fails restarts")
		}
	}
	return steps
}

// prepare must run before the cluster starts: the next call would take the nodes for members.
func (s *session) prepare(ctx context.Context, all ...preparation) error {
	var nodes []*node
	wanted := map[*node]machine.Preparation{}
	for _, p := range all {
		if p.MoveSettings || len(p.Sysctls) > 0 {
			nodes, wanted[p.node] = append(nodes, p.node), p.Preparation
		}
		if len(p.Sysctls) > 0 && p.facts.NoSysctl {
			s.leave(p.node, "Nothing reads "+machine.SysctlFile+" at boot. Install the package procps.")
		}
	}
	return each(nodes, func(n *node) error {
		_, err := call(ctx, n, machine.StepPrepare, wanted[n])
		return err
	})
}
