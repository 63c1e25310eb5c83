// SPDX-License-Identifier: Apache-2.0

package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/guesthook"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// state is the part of the screen that the kernel and clinit can provide without delay.
type state struct {
	known   bool // false until the first call of look has returned
	host    string
	cluster string // empty if no cluster is online
	nodes   []line
	volumes []line
	groups  []line
	locks   []line
	// clinitLocks are the locks of the service manager clinit. They are hidden by default, because there are many
	// and they are rarely of interest.
	clinitLocks []line
}

// line is a row of a table. Its first cell is the name of the node, volume, group or lock. A row with only
// one cell is an error message.
type line []string

// later holds the results that take seconds to compute: the verdict of status and the checks of doctor. A
// field is nil until its first result has arrived.
type later struct {
	judged   *verdict.Cluster
	examined []doctor.Result
}

// noticed returns the problems of the verdict, followed by the other problems that doctor has found. Each row
// has the name of the check, the problem and its fix.
func (l later) noticed() (lines []line) {
	var problems []verdict.Problem
	if l.judged != nil {
		problems = l.judged.Problems
	}
	for _, p := range problems {
		lines = append(lines, line{p.Check, p.Found, p.Fix})
	}
	for _, r := range l.examined {
		isProblem := r.State == doctor.Error || r.State == doctor.Warning
		if isProblem && !slices.ContainsFunc(problems, func(p verdict.Problem) bool { return p.Matches(r) }) {
			lines = append(lines, line{r.Check, r.Found, r.Fix})
		}
	}
	return lines
}

// look returns the state. It waits for no disk and for no other node.
func look(ctx context.Context, env *front.Env, sizes *sizes) state {
	s := state{known: true}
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
			// The third cell is the node's state, which tables fills in from the verdict.
			s.nodes = append(s.nodes, line{n.Name, fmt.Sprintf("%s:%d", n.Address, n.Port), "…", network(n)})
		}
	}
	for _, mount := range status.Mounts {
		s.volumes = append(s.volumes, line{mount.Target, mount.Source, sizes.of(mount.Target)})
	}
	s.groups = inspectGroups(env)
	if locks, err := m.Locks(ctx); err == nil {
		s.locks, s.clinitLocks = inspectLocks(locks)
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

func inspectGroups(env *front.Env) []line {
	report, err := clinit.ReadReport(clinit.Config{Dir: env.Path(clinit.DefaultDir)})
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
		groups = append(groups, line{g.Name, g.Summary(), where, strings.Join(g.Why(), "; ")})
	}
	return groups
}

// inspectLocks returns a row for each lock, with those of clinit in a separate list.
func inspectLocks(report libo2cb.LockReport) (locks, clinitLocks []line) {
	for _, domain := range report.Plain().Domains {
		list := &locks
		if domain.Name == owner.DomainName {
			list = &clinitLocks
		}
		for _, lock := range domain.Resources {
			*list = append(*list, line{domain.Name + "/" + lock.Name,
				cli.Dash(usage.List(lock.Holders)), cli.Dash(usage.List(lock.Waiters))})
		}
	}
	return locks, clinitLocks
}

// judge returns the verdict of status. It reads the disks. It asks the other nodes only if their
// configuration has differed before.
func judge(ctx context.Context, env *front.Env) verdict.Cluster {
	c, err := verdict.Take(ctx, verdict.Options{System: env.Options(false), Recheck: true})
	if err != nil { // look shows the same error
		c.Verdict = verdict.NotKnown
	}
	return c
}

// examine makes the checks of doctor.
func examine(ctx context.Context, env *front.Env) []doctor.Result {
	shared, done := verdict.Options{System: env.Options(false)}.Shared()
	defer done()
	o := doctor.Options{System: shared.System, MeasureVolumes: shared.Disks.ReadSizes, CheckGuests: guesthook.New(env.Root).Examine}
	if env.Root == "/" { // the disks and their lock files are this machine's
		o.ReadBeating = shared.Disks.ReadBeating
	}
	report, _ := doctor.Examine(ctx, o) // it fails only when the console closes
	return report.Results
}

// sizes caches how full the volumes are, and measures them in the background. statfs(2) takes a cluster lock,
// so it hangs while a node is dying. The screen matters most at that time, and must not wait for it.
type sizes struct {
	measure func(path string) string

	// mu guards both maps, whose keys are mount points. A path is pending while it is being measured, so that
	// there is only one measurement at a time.
	mu      sync.Mutex
	known   map[string]string
	pending map[string]bool
}

func newSizes(measure func(path string) string) *sizes {
	return &sizes{measure: measure, known: map[string]string{}, pending: map[string]bool{}}
}

// of returns the last result for a volume, and starts to measure it again.
func (s *sizes) of(path string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.pending[path] {
		s.pending[path] = true
		go func() {
			size := s.measure(path)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.known[path], s.pending[path] = size, false
		}()
	}
	return cmp.Or(s.known[path], "…")
}

// used returns the size of a mounted volume and how full it is.
func used(path string) string {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil || st.Blocks == 0 {
		return "not known"
	}
	return fmt.Sprintf("%s, %d %% used", cli.Size(st.Blocks*uint64(st.Bsize)), 100*(st.Blocks-st.Bfree)/st.Blocks)
}
