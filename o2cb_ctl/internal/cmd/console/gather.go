// SPDX-License-Identifier: Apache-2.0

package console

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/guesthook"
)

// state is what the kernel and clinit say at once.
type state struct {
	host    string
	cluster string // "": none is online
	nodes   []line
	volumes []line
	groups  []line
	locks   []line
	// clinitLocks are many, and rarely of interest.
	clinitLocks []line
}

// line is a row of a table. Its first cell is the name of the thing.
type line []string

// later is what takes seconds to find out.
type later struct {
	beats   map[string]string // by the name of the node
	noticed []line            // what the doctor has found, and the fix
}

// look returns the state. It waits for no disk and for no other node.
func look(ctx context.Context, env *front.Env, sizes *sizes) state {
	var s state
	s.host, _ = os.Hostname()
	m := env.Manager(false)
	status, err := m.Status(ctx)
	if err != nil {
		s.nodes = []line{{"cannot be read: " + err.Error()}}
		return s
	}
	if c := status.Cluster; c != nil && status.Online {
		s.cluster = c.Name
		for _, n := range c.Nodes {
			s.nodes = append(s.nodes, line{n.Name, fmt.Sprintf("%s:%d", n.Address, n.Port), "…", network(n)})
		}
	}
	for _, mount := range status.Mounts {
		s.volumes = append(s.volumes, line{mount.Target, mount.Source, sizes.of(mount.Target)})
	}
	s.groups = lookAtGroups()
	if locks, err := m.Locks(ctx); err == nil {
		s.locks, s.clinitLocks = lookAtLocks(locks)
	}
	return s
}

func network(n libo2cb.NodeStatus) string {
	switch {
	case n.Local:
		return "this machine"
	case n.Connected == nil:
		return "not known"
	case *n.Connected:
		return "connected"
	}
	return "not connected"
}

func lookAtGroups() []line {
	report, err := clinit.ReadReport(clinit.Config{})
	if errors.Is(err, clinit.ErrNoDaemon) {
		return nil
	}
	if err != nil {
		return []line{{"cannot be read: " + err.Error()}}
	}
	var groups []line
	for _, g := range report.Groups {
		where := "this machine"
		if g.Cluster != nil {
			where = cli.Dash(g.Cluster.Node)
		}
		groups = append(groups, line{g.Name, cli.Dash(g.Level), string(g.State), where, strings.Join(g.Why(), "; ")})
	}
	return groups
}

func lookAtLocks(report libo2cb.LockReport) (locks, clinitLocks []line) {
	for _, domain := range report.Plain().Domains {
		list := &locks
		if domain.Name == owner.DomainName {
			list = &clinitLocks
		}
		for _, lock := range domain.Resources {
			*list = append(*list, line{domain.Name + "/" + lock.Name, cli.Dash(usage.List(lock.Holders)), cli.Dash(usage.List(lock.Waiters))})
		}
	}
	return locks, clinitLocks
}

// lookLonger reads the disks and asks the other nodes.
func lookLonger(ctx context.Context, env *front.Env) later {
	l := later{beats: map[string]string{}}
	report, err := doctor.Examine(ctx, doctor.Options{System: env.Options(false), Reader: child.TurnReader, MeasureVolumes: child.ReadSizes,
		CheckGuests: guesthook.New(env.Root).Examine})
	if err != nil {
		l.noticed = []line{{"doctor", err.Error(), ""}}
	}
	for _, r := range report.Results {
		if r.State == doctor.Error || r.State == doctor.Warning {
			l.noticed = append(l.noticed, line{r.Check, r.Found, r.Fix})
		}
	}
	status, err := env.Manager(false).Status(ctx)
	if err != nil || status.Cluster == nil {
		return l
	}
	libo2cb.ReadBeating(ctx, status.Cluster, child.TurnReader)
	for _, n := range status.Cluster.Nodes {
		late := slices.ContainsFunc(status.Cluster.Regions, func(r libo2cb.RegionStatus) bool { return slices.Contains(r.Late, n.Number) })
		switch {
		case slices.ContainsFunc(status.Fencing.Fenced, func(e fence.Event) bool { return e.Node == n.Name }):
			l.beats[n.Name] = "fenced"
		case slices.Contains(status.Fencing.Suspects, n.Name):
			l.beats[n.Name] = "suspected"
		case n.Live == nil:
			l.beats[n.Name] = "not known"
		case late:
			l.beats[n.Name] = "late"
		case *n.Live:
			l.beats[n.Name] = "alive"
		default:
			l.beats[n.Name] = "no heartbeat"
		}
	}
	return l
}
