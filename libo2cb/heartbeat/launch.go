// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Phase is a stage in the start of one of several regions.
type Phase string

// The phases, in their order.
const (
	Waiting  Phase = "waiting"  // for the first region, or for another process
	Starting Phase = "starting" // in the kernel
	Started  Phase = "started"
	Ran      Phase = "ran" // it was already running
	Failed   Phase = "failed"
)

// Progress describes the start of one of several regions.
type Progress struct {
	Region   string
	Device   string // path, as in the request
	Phase    Phase
	Elapsed  time.Duration // since its start began
	Expected time.Duration // how long the kernel is expected to take
}

// pidPoll is the polling interval while waiting for the kernel to create a region or its thread.
const pidPoll = 10 * time.Millisecond

// launch is the start of several regions.
type launch struct {
	keeper   *Keeper
	cluster  string
	runs     []*run
	group    join.Group
	pending  int // how many are under way
	outcomes chan outcome
}

// run is the start of one region in a launch. Only the goroutine of StartAll uses its phase.
type run struct {
	candidate // dev is nil if the region was already running
	phase     Phase
	result    *Result // nil until it has started, or was found running
	begun     time.Time
	took      time.Duration
	expected  time.Duration
}

// outcome is how a run ended.
type outcome struct {
	run    *run
	result *Result // nil on failure
	err    error
}

// newLaunch opens and checks the devices of all regions that do not run.
func newLaunch(k *Keeper, c *cluster.Cluster, requests []Request) (*launch, error) {
	l := &launch{keeper: k, cluster: c.Name, outcomes: make(chan outcome, len(requests))}
	for _, request := range requests {
		r, err := k.newRun(c, request)
		if err != nil {
			l.close()
			return nil, err
		}
		l.runs = append(l.runs, r)
	}
	if total := len(c.Regions) + len(l.waiting()); total > cluster.MaxRegions {
		l.close()
		return nil, &Error{
			Op:      "start",
			Cluster: c.Name,
			Err:     ErrTooManyRegions,
			Found:   fmt.Sprintf("%d, at most %d", total, cluster.MaxRegions),
		}
	}
	return l, nil
}

// newRun opens and checks the device of a region, unless that runs already.
func (k *Keeper) newRun(c *cluster.Cluster, request Request) (*run, error) {
	request.Cluster, request.Lifetime, request.Progress = c.Name, Persistent, nil
	if running := c.Region(request.UUID); running != nil {
		return &run{candidate: candidate{Request: request, volume: &volume.Volume{UUID: running.Name}}, phase: Ran}, nil
	}
	dev, v, place, err := k.open(&request, c, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	if err := checkPlace(request, v, place, c); err != nil {
		dev.Close()
		return nil, err
	}
	return &run{
		candidate: candidate{Request: request, volume: v, place: place, dev: dev},
		phase:     Waiting,
		expected:  expected(c),
	}, nil
}

// admitAll admits this node to all waiting regions in parallel.
func (l *launch) admitAll(ctx context.Context, c *cluster.Cluster, progress func([]Progress)) error {
	waiting := l.waiting()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(waiting))
	for _, r := range waiting {
		go func() { results <- l.admitOne(ctx, r, c) }()
	}
	tick := time.NewTicker(progressPeriod)
	defer tick.Stop()
	var failure error
	for left := len(waiting); left > 0; {
		select {
		case err := <-results:
			left--
			if err != nil && failure == nil {
				failure = err
				cancel()
			}
		case <-tick.C:
			progress(l.progress())
		}
	}
	return failure
}

// admitOne admits this node to one region. This node's own heartbeats are allowed
// if another process has started the region meanwhile.
func (l *launch) admitOne(ctx context.Context, r *run, c *cluster.Cluster) error {
	err := r.admit(ctx, l.keeper, c, &l.group)
	if errors.Is(err, admission.ErrNumberTaken) {
		if now, readErr := l.keeper.kernel.Cluster(l.cluster); readErr == nil && now.Region(r.volume.UUID) != nil {
			err = nil
		}
	}
	r.admitted = err == nil
	return err
}

func (l *launch) close() {
	for _, r := range l.runs {
		if r.dev != nil {
			r.dev.Close()
		}
	}
}

// waiting returns the runs that have not begun.
func (l *launch) waiting() []*run {
	return slices.DeleteFunc(slices.Clone(l.runs), func(r *run) bool { return r.phase != Waiting })
}

// run starts the regions and waits until the kernel is done with every one of
// them. It returns the first failure.
func (l *launch) run(ctx context.Context, progress func([]Progress)) (failure error) {
	work, cancel := context.WithCancel(ctx)
	defer cancel()
	var others <-chan struct{}
	if waiting := l.waiting(); len(waiting) > 0 {
		l.begin(work, waiting[0])
		others = l.threadStarted(work, waiting[0])
	}
	tick := time.NewTicker(progressPeriod)
	defer tick.Stop()
	progress(l.progress())
	for l.pending > 0 {
		select {
		case o := <-l.outcomes:
			if err := l.settle(o); err != nil && failure == nil {
				failure = err
				cancel()
			}
			if failure == nil {
				l.begin(work, l.waiting()...) // the first start can finish before its thread is seen
			}
		case <-others:
			others = nil
			if failure == nil {
				l.begin(work, l.waiting()...)
			}
		case <-tick.C:
		}
		progress(l.progress())
	}
	if failure == nil && ctx.Err() != nil {
		failure = &Error{Op: "start", Cluster: l.cluster, Err: ctx.Err()}
	}
	return failure
}

// begin starts regions, each on a goroutine of its own.
func (l *launch) begin(ctx context.Context, runs ...*run) {
	for _, r := range runs {
		r.phase, r.begun = Starting, time.Now()
		l.pending++
		go func() {
			result, err := l.start(ctx, r)
			l.outcomes <- outcome{r, result, err}
		}()
	}
}

// start starts one region. ctx cancels only the waits before the kernel begins, and further attempts.
func (l *launch) start(ctx context.Context, r *run) (*Result, error) {
	set, err := l.keeper.lock(ctx, l.cluster, r.volume.UUID)
	if err != nil {
		return nil, startError(r.Request, r.volume.UUID, err)
	}
	region := r.candidate
	region.callerUndoes = true
	return l.keeper.startAndUnlock(ctx, set, region)
}

// settle records the outcome of a run.
func (l *launch) settle(o outcome) error {
	l.pending--
	o.run.result = o.result
	o.run.took = time.Since(o.run.begun)
	switch {
	case o.err != nil:
		o.run.phase = Failed
	case o.result.Started:
		o.run.phase = Started
	default: // another process has started it first
		o.run.phase = Ran
	}
	return o.err
}

// threadStarted returns a channel that is closed when the kernel's thread for a region runs. It stays open if the
// start fails, or if the kernel does not report the thread.
func (l *launch) threadStarted(ctx context.Context, r *run) <-chan struct{} {
	running := make(chan struct{})
	go func() {
		for ctx.Err() == nil {
			if pid, err := l.keeper.kernel.RegionPID(l.cluster, r.volume.UUID); err == nil && pid != 0 {
				close(running)
				return
			}
			_ = patience.Sleep(ctx, pidPoll)
		}
	}()
	return running
}

// undo stops the regions that were started, the latest first, and returns the
// first failure.
func (l *launch) undo(ctx context.Context) (failure error) {
	for _, r := range slices.Backward(l.runs) {
		if r.result == nil || !r.result.Started {
			continue
		}
		_, err := l.keeper.stop(context.WithoutCancel(ctx), l.cluster, r.volume.UUID, Persistent)
		if err != nil && failure == nil {
			failure = err
		}
	}
	return failure
}

func (l *launch) progress() []Progress {
	all := make([]Progress, len(l.runs))
	for i, r := range l.runs {
		all[i] = Progress{
			Region:   r.volume.UUID,
			Device:   r.Device,
			Phase:    r.phase,
			Elapsed:  r.took,
			Expected: r.expected,
		}
		if r.phase == Starting {
			all[i].Elapsed = time.Since(r.begun)
		}
	}
	return all
}

func (l *launch) results() []Result {
	all := make([]Result, len(l.runs))
	for i, r := range l.runs {
		all[i] = Result{Volume: r.volume}
		if r.result != nil {
			all[i] = *r.result
		}
	}
	return all
}
