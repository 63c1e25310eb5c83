// SPDX-License-Identifier: Apache-2.0

package placement

import "github.com/o2cb-go/o2cb/init/clinit/internal/decide"

// With storage fencing, a group starts only when no dead node can write to its disks. The member makes that fence. This
// file tells it which volumes count, and describes a fence that fails.

// volumesOf returns the mount points that a cluster group uses, or nil if they are not known.
func (p *Placement) volumesOf(name string) (paths []string) {
	if p.IsGuest(name) {
		return p.checks.GuestVolumes[name]
	}
	for _, m := range p.machine.Mounts[name] {
		paths = append(paths, m.Path)
	}
	return paths
}

// FenceTrouble describes the failed fence for which an owned group waits, or returns "".
func (p *Placement) FenceTrouble(name string) string {
	g, failure := p.groups[name], p.view.Groups[name].FenceError
	if g == nil || g.decision.Why != decide.AwaitsFence || failure == "" {
		return ""
	}
	node := "NODE"
	if len(p.view.Unconnected) == 1 {
		node = p.view.Unconnected[0]
	}
	return "the group cannot start, because " + failure +
		". If you have seen that the node is off, type on " + p.Node + ": o2cb_ctl fence --confirm-off " + node
}

// pendingFence describes the wait for a fence that has not failed yet. That fence watches the dead node for a whole
// dead time before its first attempt. The service o2cb-fence has tried earlier, and knows why the key is still there.
func (p *Placement) pendingFence() string {
	why := "the group waits until no dead node can write to its disks"
	if p.DiskProblems == nil {
		return why
	}
	if problems := p.DiskProblems(); problems != "" {
		why += "; o2cb-fence reports " + problems
	}
	return why
}
