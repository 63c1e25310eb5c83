// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/sys/hypervisor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// With watchdog fencing, each node promises to reset itself within a timeout if
// it loses both its disks and the network. The others can then fence it after
// that timeout, instead of waiting for the dead time. A node is covered while
// the others can rely on its promise. Promise.FenceAfter is then above 0.
//
// A gap is a time in which a running node is not covered. A short gap is normal.
// The service sets Promise.Problem only when a gap has lasted for 15 seconds.

// watchdog checks watchdog fencing. It says nothing while the setting is off.
func (e *examination) watchdog(context.Context) []Result {
	f := e.status.Fencing
	w := f.Watchdog
	if w == nil {
		return nil
	}
	results := watchdogProblems(f)
	if e.status.Online && !f.Running {
		results = append(results, Result{
			Check: fencingCheck,
			State: Warning,
			Code:  problemcode.FenceServiceStopped,
			Found: "watchdog fencing is on, but the service o2cb-fence does not run, so a failover takes the dead time",
			Fix:   startFence,
		})
	}
	if near := w.NearReset; near != nil {
		fix := "remove the cause"
		if w.Timeout < settings.MaxWatchdog {
			fix += fmt.Sprintf(", or type on every node: o2cb_ctl configure --watchdog-fencing=%d",
				min(2*w.Timeout, settings.MaxWatchdog))
		}
		results = append(results, Result{
			Check: fencingCheck,
			State: Warning,
			Code:  "watchdog-near-reset",
			Found: fmt.Sprintf("watchdog fencing came within %.1f s of resetting this node at %s: %s",
				near.Left, near.Time.Local().Format(time.DateTime), near.Cause),
			Fix: fix,
		})
	}
	if len(results) == 0 && f.Running {
		found := fmt.Sprintf("watchdog fencing is on, with a timeout of %d s", w.Timeout)
		var covered []string
		for _, p := range w.Promises {
			if p.FenceAfter > 0 {
				covered = append(covered, p.Node)
			}
		}
		if covered != nil {
			found += ", and covers " + strings.Join(covered, ", ")
		}
		results = append(results, passed(fencingCheck, found))
	}
	if hypervisor.IsGuest(e.root) {
		results = append(results, Result{
			Check: fencingCheck,
			State: Warning,
			Code:  "watchdog-in-virtual-machine",
			Found: fmt.Sprintf("watchdog fencing resets this virtual machine if it is paused for more than about %d s", w.Timeout-1),
			Fix:   "if snapshots, backups or migrations pause it for that long, type on every node: o2cb_ctl configure --watchdog-fencing=false",
		})
	}
	return append(results, e.erasedByUpgrade(settings.WatchdogFencing, "that switches watchdog fencing off")...)
}

// watchdogProblems returns a result for each node that is not covered and has a problem. A gap without a problem is
// still short, and is not reported. The results are only warnings, because the kernel's timeout still applies.
func watchdogProblems(f fence.Report) (results []Result) {
	w := cmp.Or(f.Watchdog, &fence.Watchdog{})
	add := func(node string, p *fence.WatchdogProblem) {
		if p != nil {
			results = append(results, Result{
				Check:   fencingCheck,
				State:   Warning,
				Code:    "watchdog-gap",
				Subject: node,
				Found:   "watchdog fencing does not cover " + cmp.Or(node, "this node") + ": " + p.Found,
				Fix:     p.Fix,
			})
		}
	}
	add("", w.Problem)
	for _, p := range w.Promises {
		if !isFenced(f, p.Node) && !slices.Contains(f.Suspects, p.Node) { // fencedNodes reports those
			add(p.Node, p.Problem)
		}
	}
	return results
}

// promiseOf returns the promise of a node. It is empty for a node that has been down for the dead time.
func promiseOf(f fence.Report, node string) fence.Promise {
	for _, p := range cmp.Or(f.Watchdog, &fence.Watchdog{}).Promises {
		if p.Node == node {
			return p
		}
	}
	return fence.Promise{}
}

// withoutDevice describes a failover from a node that no fence device switches off. The result completes a sentence
// that begins with "a failover".
func withoutDevice(f fence.Report, node string) string {
	p, w := promiseOf(f, node), f.Watchdog
	// A node without a promise may only be in a short gap, so it counts as long as no problem is reported. This node's
	// own problem (w.Problem) must be tested too: while there is one, the service reports none for the other nodes.
	hasNoProblem := w != nil && p.Problem == nil && w.Problem == nil
	expectsPromise := w != nil && (p.FenceAfter > 0 || hasNoProblem)
	if f.Running && expectsPromise {
		return "relies on watchdog fencing"
	}
	return "takes the dead time"
}
