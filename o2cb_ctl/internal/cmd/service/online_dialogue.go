// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// onlineDialogue prints the lines of the C init script while a cluster goes online. It prints
// only whole lines, because a start that waits writes messages in between.
type onlineDialogue struct {
	*service
	registered     bool // the lines about the registration have been printed
	heartbeatBegun bool // a step has begun to start or stop regions
}

// observe prints the lines about the registration before the first step that starts or stops regions.
func (d *onlineDialogue) observe(e plan.Event) error {
	changesRegions := e.Step.Kind == plan.StartRegions || e.Step.Kind == plan.StopRegions
	if e.Phase == plan.Doing && changesRegions && !d.heartbeatBegun {
		d.sayRegistered()
		d.heartbeatBegun = true
	}
	return nil
}

func (d *onlineDialogue) sayRegistered() {
	if d.registered {
		return
	}
	d.registered = true
	d.say(`Setting cluster stack "o2cb": OK`)
	d.say(`Registering O2CB cluster "%s": OK`, d.cluster)
	d.say("Setting O2CB cluster timeouts : OK")
}

// succeed prints the remaining lines. With global heartbeat it prints all steps even if nothing has changed,
// because the C init script repeats them each time to apply new nodes and regions.
func (d *onlineDialogue) succeed(report libo2cb.Report, have *cluster.Cluster) {
	global := have != nil && have.Mode() == cluster.GlobalHeartbeat
	if len(report.Steps)+len(report.Completed) == 0 && !global {
		d.say(`Setting cluster stack "o2cb": OK`)
		d.say("Cluster %s already online", d.cluster)
		return
	}
	d.sayRegistered()
	if global || d.heartbeatBegun {
		d.say(`Starting global heartbeat for cluster "%s": OK`, d.cluster)
	}
}

// fail prints the step that failed, and returns the error. If the cluster is already online, and a change
// in the files would need a restart, it only warns: starting a running service is not a failure.
func (d *onlineDialogue) fail(err error) error {
	var differs *libo2cb.NeedsOfflineError
	switch {
	case errors.As(err, &differs):
		d.say(`Setting cluster stack "o2cb": OK`)
		d.say("Cluster %s already online", d.cluster)
		fmt.Fprintf(d.Std.Err, "o2cb_ctl: warning: %s\n", cli.Visible(differs.Error()))
		child.EnsureFence(d.ctx, d.Root, d.Std.Err)
		return nil
	case d.heartbeatBegun:
		d.say(`Starting global heartbeat for cluster "%s": Failed`, d.cluster)
		if have, readErr := d.Manager(true).Registered(); readErr == nil && have == nil {
			d.say(`Unregistering O2CB cluster "%s": OK`, d.cluster) // the registration was rolled back
		}
	default:
		d.say(`Registering O2CB cluster "%s": Failed`, d.cluster)
	}
	return front.Explain(d.Std.Err, err, true)
}
