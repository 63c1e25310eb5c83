// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/lastwords"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// Operation is a change of the kernel's cluster, and of a file after it.
type Operation struct {
	// Name names the operation in messages: "online". Plan may set it.
	Name string
	// Plan returns the steps. have is the kernel's cluster, or nil. No other process changes it
	// until Do returns.
	Plan func(ctx context.Context, have *cluster.Cluster) (*plan.Plan, error)
	// Commit saves the same change in the configuration file. It may be nil. If it fails, Do undoes the steps.
	Commit func() error
	// Load loads the stack first. Without it, a kernel without configfs has no cluster.
	Load bool
	// Settled passes Plan the cluster that [Runner.Settled] returns.
	Settled bool
	// Toward is the goal of the operation, if Plan leads to the same cluster
	// from any state. Otherwise it is nil. If it is set, Do plans again when a
	// C program, which takes no lock, changes the kernel at the same time.
	Toward *cluster.Cluster
	// Seen is a plan that the user has seen. If Plan returns another one, Do fails with
	// [plan.ErrStale]. Nil accepts any plan.
	Seen *plan.Plan
	// Undo is set if the operation itself undoes an earlier one. Do then leaves
	// the repair of an interrupted operation to Plan.
	Undo bool
}

// Done describes what Do did. It is also valid after an error.
type Done struct {
	Stack     []stack.Action    // what was loaded, or was loaded already
	Recovered *plan.Interrupted // an earlier operation that had been interrupted
	Plan      *plan.Plan        // the plan that was carried out; nil if Do failed
	Completed []string          // nodes whose interrupted registration was completed
}

// Do carries out an operation completely or not at all. It needs root.
//
// It fails with [ErrLocked], with the errors of [Operation].Plan and Commit, with a
// [*NeedsOfflineError], or with a [*plan.ApplyError] if the kernel refuses a step.
func (r *Runner) Do(ctx context.Context, o *Operation) (Done, error) {
	var done Done
	ctx, unlock, err := r.Lock(ctx)
	if err != nil {
		return done, err
	}
	defer unlock()
	if o.Load {
		if done.Stack, err = r.Stack.Load(ctx, nil); err != nil {
			return done, err
		}
	}
	kernel, err := r.Kernel()
	if errors.Is(err, stack.ErrNotMounted) && !o.Load {
		// From here on, a nil kernel means that configfs is not mounted.
		kernel, err = nil, nil
	}
	if err != nil {
		return done, err
	}
	if kernel != nil && !o.Undo {
		if done.Recovered, err = r.recover(ctx, kernel); err != nil {
			return done, err
		}
	}
	done.Plan, err = r.retryOnConflict(ctx, kernel, o)
	if err == nil && o.Toward != nil {
		done.Completed, err = completeNodeZero(kernel, o.Toward, done.Plan.Steps)
	}
	if err == nil {
		r.keepLastWords(done.Plan.Want != nil)
		if fault := lsm.CheckListener(r.Root); fault != "" {
			r.Log.Warnf("%s; %s", fault.Problem(), fault.Fix())
		}
	}
	return done, err
}

// keepLastWords makes the kernel preserve the reason for a reset while a cluster is online. A
// failure is only logged, because the cluster does not depend on it.
func (r *Runner) keepLastWords(online bool) {
	change := lastwords.Restore
	if online {
		change = lastwords.Keep
	}
	if err := change(r.Root); err != nil {
		r.Log.WithError(err).Debug("cannot change whether the kernel saves its last messages")
	}
}

// planAndRun plans an operation from the present state, and runs it.
func (r *Runner) planAndRun(ctx context.Context, kernel *configfs.FS, o *Operation) (*plan.Plan, error) {
	var have *cluster.Cluster
	var err error
	if kernel != nil {
		if have, err = readFinished(ctx, kernel, o.Toward); err != nil {
			return nil, err
		}
	}
	if o.Settled {
		if have, err = r.Settled(ctx, have); err != nil {
			return nil, err
		}
	}
	p, err := o.Plan(ctx, have)
	if err != nil {
		return nil, err
	}
	if o.Seen != nil && !samePlan(p, o.Seen) {
		// The user may have seen only the steps that are possible while the
		// cluster is online.
		p = p.Live()
		if !samePlan(p, o.Seen) {
			return nil, fmt.Errorf("%w; o2cb_ctl plan shows the new one", plan.ErrStale)
		}
	}
	if err := r.run(ctx, kernel, o, p); err != nil {
		return nil, err
	}
	return p, nil
}

// dropRecord removes the record of the last operation, so that o2cb_ctl undo
// has nothing to revert. A failure is only logged.
func (r *Runner) dropRecord() {
	journal, err := r.Journal()
	if err == nil {
		err = journal.Forget()
	}
	if err != nil {
		r.Log.WithError(err).Debug("cannot remove the record of the last operation")
	}
}

// samePlan reports whether two plans have the same steps and start from the same cluster.
func samePlan(a, b *plan.Plan) bool {
	return reflect.DeepEqual(a.Steps, b.Steps) && plan.Equal(a.Have, b.Have)
}

// completeNodeZero finishes the registration of node number 0 if a crash interrupted it just before
// its number was written. Such a node reads like a complete one, so a plan cannot see the
// difference.
//
// It returns the name of the node if the number was missing, and otherwise nil.
// A node that steps have just added is complete. So is the local node, because
// the kernel marks a node as local only after it has a number.
func completeNodeZero(kernel *configfs.FS, want *cluster.Cluster, steps []plan.Step) ([]string, error) {
	for _, n := range want.Nodes {
		added := func(s plan.Step) bool { return s.Kind == plan.AddNode && s.Node.Name == n.Name }
		if n.Number != 0 || n.Local || slices.ContainsFunc(steps, added) {
			continue
		}
		missing, err := kernel.NumberNode(want.Name, n.Name, n.Number)
		if err != nil || !missing {
			return nil, err
		}
		return []string{n.Name}, nil
	}
	return nil, nil
}

// NeedsOfflineError reports that the running cluster differs from the configuration in a way that
// the kernel cannot change while the cluster is online.
type NeedsOfflineError struct {
	Cluster string
	Steps   []plan.Step // the steps that need it offline
}

// Error returns one line with the steps and what to do.
func (e *NeedsOfflineError) Error() string {
	steps := make([]string, len(e.Steps))
	needs := map[plan.Need]bool{}
	for i, s := range e.Steps {
		steps[i] = s.String()
		needs[s.Needs] = true
	}
	why := "it needs to be offline"
	fix := fmt.Sprintf("o2cb_ctl offline %s, then online again", e.Cluster)
	switch {
	case slices.ContainsFunc(e.Steps, plan.Step.AllNodes):
		fix = "nodes that differ in this do not connect, so change it on all nodes together: o2cb_ctl offline " +
			e.Cluster + " on each, then o2cb_ctl online on each"
	case len(needs) == 1 && needs[plan.PeerDown]:
		why, fix = "that node is connected", "take the node offline there first"
	case len(needs) == 1 && needs[plan.Unmount]:
		why = "it is in use"
		fix = "first unmount its volumes, and stop the programs that hold locks"
	}
	return fmt.Sprintf("cluster %s cannot be changed now, because %s: %s; %s",
		e.Cluster, why, strings.Join(steps, "; "), fix)
}

// The C programs register clusters too, and take no lock. If one runs at the
// same time, both programs want the same cluster. So Do pauses, and then
// continues from the state that the other program has reached.
const (
	conflictAttempts = 20
	conflictPause    = 50 * time.Millisecond
	finishTime       = time.Second // how long another program may take to add a node
)

// retryOnConflict runs an operation and returns the plan that it carried out. If another program
// changes the cluster at the same time, and the operation has a goal, it plans again.
func (r *Runner) retryOnConflict(ctx context.Context, kernel *configfs.FS, o *Operation) (*plan.Plan, error) {
	// taken collects the steps of failed attempts that are still in effect.
	var taken []plan.Step
	for attempt := 1; ; attempt++ {
		p, err := r.planAndRun(ctx, kernel, o)
		if err == nil && len(taken) > 0 {
			r.dropRecord() // undo would take back only the last steps
			whole := *p
			whole.Steps = slices.Concat(taken, p.Steps)
			return &whole, nil
		}
		stale := o.Seen == nil && errors.Is(err, plan.ErrStale)
		rival := errors.Is(err, plan.ErrRival) || stale
		if o.Toward == nil || !rival || attempt == conflictAttempts {
			return p, err
		}
		r.Log.WithError(err).Debug("look again")
		if e, is := errors.AsType[*plan.ApplyError](err); is {
			taken = append(taken, e.Left...)
		}
		if patience.Sleep(ctx, conflictPause) != nil {
			return nil, err
		}
	}
}

// readFinished reads the kernel's cluster. If another program is adding a node, it waits a moment,
// because removing that node would make the program fail. want may be nil.
func readFinished(ctx context.Context, kernel plan.Reader, want *cluster.Cluster) (*cluster.Cluster, error) {
	for deadline := time.Now().Add(finishTime); ; {
		have, err := ReadCluster(kernel)
		if err != nil {
			return have, err
		}
		registering := have != nil && want != nil && unfinished(have, want)
		if !registering || time.Now().After(deadline) {
			return have, nil
		}
		if patience.Sleep(ctx, conflictPause) != nil {
			return have, nil
		}
	}
}

// unfinished reports whether have contains a partly registered node. Such a
// node differs from the wanted node only in attributes that are still unset.
// The kernel shows an unset port or number as 0, and an unset address as
// 0.0.0.0.
func unfinished(have, want *cluster.Cluster) bool {
	return slices.ContainsFunc(have.Nodes, func(n cluster.Node) bool {
		w := want.Node(n.Name)
		if w == nil || n == *w {
			return false
		}
		noAddress := !n.Address.IsValid() || n.Address.IsUnspecified()
		return (n.Port == 0 || n.Port == w.Port) &&
			(noAddress || n.Address == w.Address) &&
			(n.Number == 0 || n.Number == w.Number) &&
			(!n.Local || w.Local)
	})
}
