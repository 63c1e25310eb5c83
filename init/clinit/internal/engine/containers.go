// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/container"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
)

// The containers of a cluster group are resources of its lines. Each survey removes their restart policies, on every
// node. A container that runs where its group does not is a stray. One that has crashed is restarted.

// containersOf returns the containers of a group, with the roles that they have now.
func (e *Engine) containersOf(g *group.Group) []Resource {
	all := slices.Clone(e.containers[g.Name])
	for i, r := range all {
		respawns := r.Containers.Attached && r.Line.Mode == cltab.Respawn // the line ends with its container
		began, started := g.HasStarted(r.Line)
		// The lines of several levels can start the same containers.
		mayRun := func(other Resource) bool { return other.Containers.Ref == r.Containers.Ref && !g.Excludes(other.Line) }
		switch {
		case !e.cluster[g.Name]:
			all[i].Containers.Role = container.Local
		case !slices.ContainsFunc(all, mayRun):
			all[i].Containers.Role = container.Forbidden
		case g.IsStarting(r.Line):
			all[i].Containers.Role = container.Starting
		case started && !g.Frozen && !respawns:
			all[i].Containers.Began = began
			all[i].Containers.Role = container.Supervised
		default:
			all[i].Containers.Role = container.Allowed
		}
	}
	return all
}

// findContainers reads from the lines of a table which containers they start.
func (e *Engine) findContainers(table *cltab.Table) {
	e.containers = make(map[string][]Resource)
	if len(table.Cluster) == 0 {
		return
	}
	for _, l := range table.Lines {
		if !table.Policy(l.Group).Allows(e.Node) {
			continue // the group never starts a container here, so one with the same name is not its own
		}
		for _, ref := range e.machine.Containers(table, l) {
			r := Resource{Line: l, ID: process.ID{Group: l.Group, Tag: l.Tag}, Containers: container.Claim{Ref: ref}}
			e.containers[l.Group] = append(e.containers[l.Group], r)
		}
	}
}

// createTime is how long a command in the foreground usually needs to create its containers.
const createTime = 2 * time.Second

// surveyContainers schedules surveys after a line with containers has started or ended. If this node died before one
// of them, Docker would start those containers at the next boot.
func (e *Engine) surveyContainers(id process.ID, now time.Time) {
	if slices.ContainsFunc(e.containers[id.Group], func(r Resource) bool { return r.ID.Tag == id.Tag }) {
		e.survey.recheck = now.Add(createTime)
		e.scheduleSurvey(now)
	}
}

// restartContainers restarts the crashed containers of a line, unless its group has begun to stop since the survey.
func (e *Engine) restartContainers(g *group.Group, r Resource) {
	if e.restarting[g.Name] || !slices.Contains(e.containersOf(g), r) {
		return
	}
	e.restarting[g.Name] = true
	e.machine.RestartContainers(r, func() {
		e.Post(func() {
			delete(e.restarting, g.Name)
			e.Changed()
		})
	})
}

// How long Docker may take to list, to start and to stop containers.
const (
	containerSurveyTimeout = 10 * time.Second
	containerStartTimeout  = 30 * time.Second
	containerStopTimeout   = 5 * time.Minute
)

func (h *host) Containers(table *cltab.Table, l cltab.Line) []container.Ref {
	return container.Of("/", table, l).Refs
}

func (h *host) RestartContainers(r Resource, done func()) {
	go func() {
		defer done()
		ctx, cancel := context.WithTimeout(context.Background(), containerStartTimeout)
		defer cancel()
		// Another program may be stopping the unit. No later stop of that unit would then stop the container.
		if name := r.Line.Unit(); name != "" && !h.units.IsUp(ctx, name) {
			return
		}
		h.failures.Report(h.Log.Errorf, "group "+r.ID.Group+": cannot restart a container", h.containers.Restart(ctx, r.Containers))
	}()
}

// surveyContainers returns a function with the answer for each claim among some resources.
func (h *host) surveyContainers(all []Resource) func(container.Claim) Presence {
	var claims []container.Claim
	for _, r := range all {
		if r.isContainer() {
			claims = append(claims, r.Containers)
		}
	}
	var due []container.Claim
	var err error
	if slices.ContainsFunc(claims, func(c container.Claim) bool { return c.Role != container.Local }) {
		ctx, cancel := context.WithTimeout(context.Background(), containerSurveyTimeout)
		defer cancel()
		due, err = h.containers.Survey(ctx, claims)
		h.failures.Report(h.Log.Warnf, "cannot list the containers", err)
	}
	return func(c container.Claim) Presence {
		switch {
		case err != nil:
			return Unknown
		case c.Role == container.Forbidden:
			return presence(slices.Contains(due, c))
		case slices.Contains(due, c):
			return Crashed
		}
		return Unknown
	}
}

func (h *host) stopContainers(claim container.Claim) error {
	ctx, cancel := context.WithTimeout(context.Background(), containerStopTimeout)
	defer cancel()
	return h.containers.Stop(ctx, claim)
}
