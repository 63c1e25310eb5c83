// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file starts the regions of a global heartbeat in parallel, for StartAll. A launch has these steps:
//
//  1. newLaunch opens the devices and checks their volumes.
//  2. admitAll rules out other users of each disk. If one disk is refused, no heartbeat is written to any.
//  3. run starts the first region, and then the others.
//  4. After a failure, undo stops the regions that this launch has started, and no others.
//
// Each region begins in the phase Waiting, or in Ran if it is already running. From Waiting it goes to Starting.
// From there it goes to Started, to Failed, or to Ran if another process was faster.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// launch is the start of several regions.
type launch struct {
	keeper      *Keeper
	clusterName string
	regions     []*launchRegion // in the order of the requests
	group       join.Group      // shares what the waits on the different disks learn about the other nodes
	pending     int             // how many regions are in the phase Starting
	outcomes    chan outcome    // gets one value for each region that leaves that phase
}

// launchRegion is one region of a launch.
type launchRegion struct {
	candidate // Its dev is nil if the region was already running.

	// Only the goroutine of StartAll uses these fields.
	phase    Phase
	result   *Result // nil until its start has succeeded
	began    time.Time
	took     time.Duration
	expected time.Duration
}

// outcome says how the start of one region has ended.
type outcome struct {
	region *launchRegion
	result *Result // nil on failure
	err    error
}

// newLaunch opens and checks the devices of all regions that do not run. The caller must close the result.
func newLaunch(k *Keeper, c *cluster.Cluster, requests []Request) (*launch, error) {
	l := &launch{keeper: k, clusterName: c.Name, outcomes: make(chan outcome, len(requests))}
	for _, request := range requests {
		r, err := k.newLaunchRegion(c, request)
		if err != nil {
			l.close()
			return nil, err
		}
		l.regions = append(l.regions, r)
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

// newLaunchRegion opens and checks the device of a region, unless that region runs already.
func (k *Keeper) newLaunchRegion(c *cluster.Cluster, request Request) (*launchRegion, error) {
	request.Cluster = c.Name
	request.Lifetime = Persistent
	request.Progress = nil
	if running := c.Region(request.UUID); running != nil {
		// Its device is not opened, so the launch succeeds even if that disk has failed.
		cand := candidate{Request: request, volume: &volume.Volume{UUID: running.Name}}
		return &launchRegion{candidate: cand, phase: Ran}, nil
	}
	cand, err := k.openCandidate(request, c, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	if err := cand.checkPlace(c); err != nil {
		cand.dev.Close()
		return nil, err
	}
	return &launchRegion{candidate: cand, phase: Waiting, expected: expectedStartTime(c)}, nil
}

// close closes the devices.
func (l *launch) close() {
	for _, r := range l.regions {
		if r.dev != nil {
			r.dev.Close()
		}
	}
}

// waiting returns the regions whose start has not begun.
func (l *launch) waiting() []*launchRegion {
	var waiting []*launchRegion
	for _, r := range l.regions {
		if r.phase == Waiting {
			waiting = append(waiting, r)
		}
	}
	return waiting
}

// admitAll runs the checks and waits before the first heartbeat, for all waiting regions in parallel.
// It returns the first failure.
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
	// Wait for all goroutines even after a failure, because the caller closes their devices.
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

// admitOne runs the checks and waits before the first heartbeat, for one region.
func (l *launch) admitOne(ctx context.Context, r *launchRegion, c *cluster.Cluster) error {
	err := r.admit(ctx, l.keeper, c, &l.group)
	if errors.Is(err, admission.ErrNumberTaken) {
		// The region's mutex is not held yet. If another process has started the region meanwhile, the heartbeats with
		// this node's number are this node's own. In any other case they are another machine's, and the refusal stands.
		now, readErr := l.keeper.kernel.Cluster(l.clusterName)
		if readErr == nil && now.Region(r.volume.UUID) != nil {
			err = nil
		}
	}
	r.admitted = err == nil
	return err
}

// run starts the regions and waits until the kernel is done with every one of them. It returns the first failure.
func (l *launch) run(ctx context.Context, progress func([]Progress)) (failure error) {
	startCtx, cancel := context.WithCancel(ctx)
	defer cancel()

	// The kernel watches a global region longer for other nodes if it is the only one when its start begins. If all
	// regions were created at once, none might get that longer time. So the others wait until the thread of the first
	// one runs.
	var firstThreadRuns <-chan struct{}
	if waiting := l.waiting(); len(waiting) > 0 {
		l.begin(startCtx, waiting[0])
		firstThreadRuns = l.threadStarted(startCtx, waiting[0])
	}

	tick := time.NewTicker(progressPeriod)
	defer tick.Stop()
	progress(l.progress())
	// The loop goes on after a failure. It is not safe to interrupt the kernel, and undo must know each region that has
	// started.
	for l.pending > 0 {
		select {
		case o := <-l.outcomes:
			l.record(o)
			if o.err != nil && failure == nil {
				failure = o.err
				cancel()
			}
			if failure == nil {
				// The first start can finish before its thread is seen.
				l.begin(startCtx, l.waiting()...)
			}
		case <-firstThreadRuns:
			firstThreadRuns = nil // A closed channel would be selected again.
			if failure == nil {
				l.begin(startCtx, l.waiting()...)
			}
		case <-tick.C:
		}
		progress(l.progress())
	}

	if failure == nil && ctx.Err() != nil {
		// All starts have succeeded, but the caller has cancelled them. This error makes StartAll undo them.
		failure = &Error{Op: "start", Cluster: l.clusterName, Err: ctx.Err()}
	}
	return failure
}

// begin starts regions, each on its own goroutine.
func (l *launch) begin(ctx context.Context, regions ...*launchRegion) {
	for _, r := range regions {
		r.phase = Starting
		r.began = time.Now()
		l.pending++
		go func() {
			result, err := l.start(ctx, r)
			l.outcomes <- outcome{region: r, result: result, err: err}
		}()
	}
}

// start starts one region. ctx cancels only the waits before the kernel begins, and further attempts.
func (l *launch) start(ctx context.Context, r *launchRegion) (*Result, error) {
	s, err := l.keeper.lock(ctx, l.clusterName, r.volume.UUID)
	if err != nil {
		return nil, r.startError(err)
	}
	cand := r.candidate
	cand.callerUndoes = true
	return l.keeper.startAndUnlock(ctx, s, cand)
}

// record moves a region from the phase Starting to its final phase.
func (l *launch) record(o outcome) {
	l.pending--
	r := o.region
	r.result = o.result
	r.took = time.Since(r.began)
	switch {
	case o.err != nil:
		r.phase = Failed
	case o.result.Started:
		r.phase = Started
	default:
		r.phase = Ran // Another process has started it first.
	}
}

// threadStarted returns a channel that is closed when the kernel's thread for a region runs. It stays open if the
// start fails, or if the kernel does not report the thread.
func (l *launch) threadStarted(ctx context.Context, r *launchRegion) <-chan struct{} {
	running := make(chan struct{})
	go func() {
		for ctx.Err() == nil {
			pid, err := l.keeper.kernel.RegionPID(l.clusterName, r.volume.UUID)
			if err == nil && pid != 0 {
				close(running)
				return
			}
			_ = patience.Sleep(ctx, kernelPoll)
		}
	}()
	return running
}

// undo stops the regions that this launch has started, in reverse order, and returns the first failure. It ignores the
// end of ctx, which may be the reason for the undo.
func (l *launch) undo(ctx context.Context) (failure error) {
	ctx = context.WithoutCancel(ctx)
	for _, r := range slices.Backward(l.regions) {
		startedHere := r.result != nil && r.result.Started
		if !startedHere {
			// If this region runs, another process has started it, and mounts may depend on it.
			continue
		}
		_, err := l.keeper.stopGlobalRegion(ctx, l.clusterName, r.volume.UUID)
		if err != nil && failure == nil {
			failure = err
		}
	}
	return failure
}

// progress returns the progress of each region.
func (l *launch) progress() []Progress {
	all := make([]Progress, len(l.regions))
	for i, r := range l.regions {
		all[i] = Progress{
			Region:   r.volume.UUID,
			Device:   r.Device,
			Phase:    r.phase,
			Elapsed:  r.took,
			Expected: r.expected,
		}
		if r.phase == Starting {
			all[i].Elapsed = time.Since(r.began)
		}
	}
	return all
}

// results returns the result of each region. One that was already running has only its UUID.
func (l *launch) results() []Result {
	all := make([]Result, len(l.regions))
	for i, r := range l.regions {
		all[i] = Result{Volume: r.volume}
		if r.result != nil {
			all[i] = *r.result
		}
	}
	return all
}
