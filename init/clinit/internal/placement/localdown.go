// SPDX-License-Identifier: Apache-2.0

package placement

// missingLocal returns a local group that is down on this node, and that a group or one that moves with it needs.
func (p *Placement) missingLocal(name string) string {
	if !p.table.Ordered() || !p.ShouldRun(name) {
		return ""
	}
	for _, other := range p.colocationSet(name) {
		if local := p.localDown(other); local != "" {
			return local
		}
	}
	return ""
}

// localDown returns a local group that has to run before another one, and has failed or was stopped. One that only
// starts, respawns a line, or waits for a cluster group is not down.
func (p *Placement) localDown(name string) string {
	return p.searchLocalDown(name, make(map[string]bool))
}

// searchLocalDown visits each group once, however many paths lead to it.
func (p *Placement) searchLocalDown(name string, visited map[string]bool) string {
	for _, first := range p.table.After(name) {
		if p.groups[first] != nil || visited[first] {
			continue
		}
		visited[first] = true
		g := p.local(first)
		failedRecently := !g.CheckFailedAt.IsZero() && p.Now().Sub(g.CheckFailedAt) < p.table.Restarts(first).Within
		recovers := failedRecently && !p.ready(first, g.Shown, g.State)
		fails := g.Ill != "" || g.Broken != "" || g.Stuck
		if fails || recovers || !p.Serves(first, g.Wanted) {
			return first
		}
		if earlier := p.searchLocalDown(first, visited); earlier != "" {
			return earlier
		}
	}
	return ""
}
