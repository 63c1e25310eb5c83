// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"

	"github.com/o2cb-go/o2cb/internal/mounthelper"
)

// running asks whether the kernel runs what the files say.
func (e *examination) running(context.Context) []Result {
	const check = "cluster"
	if e.unread != nil {
		return []Result{{check, Error, "the running cluster cannot be read: " + cause(e.unread), ""}}
	}
	results := interrupted(e.status)
	c := e.status.Cluster
	if c == nil || !e.status.Online {
		return append(results, Result{check, Warning, "no cluster is online", startCluster(e.status)})
	}
	if e.preview != nil {
		for _, region := range e.preview.Broken {
			results = append(results, Result{check, Warning, "region " + region + " has no device, because its start was cut short", "o2cb_ctl heartbeat stop " + region})
		}
		if n := len(e.preview.Plan.Steps); n > 0 {
			results = append(results, Result{check, Warning, fmt.Sprintf("the running cluster differs from the files; steps to change it: %d, first: %s", n, e.preview.Plan.Steps[0]),
				"o2cb_ctl plan, then o2cb_ctl apply"})
		}
	}
	for _, u := range c.Unsaved {
		results = append(results, Result{check, Warning, fmt.Sprintf("%s was set to %s by hand, and is %s after the next start", u.Setting, u.Value, u.Next),
			"write " + u.Variable + "=" + u.Value + " into the settings file of every node"})
	}
	return orOK(results, check, c.Name+" is online, as the files say")
}

// heartbeat asks whether the nodes beat where they should.
func (e *examination) heartbeat(context.Context) []Result {
	const check = "heartbeat"
	c := e.status.Cluster
	if c == nil || !e.status.Online {
		return nil
	}
	if len(c.Regions) == 0 {
		return []Result{{check, OK, "none runs yet: the first mount starts one", ""}}
	}
	return orOK(regions(c), check, fmt.Sprintf("%d running", len(c.Regions)))
}

// mounts warns if mount(8) does not run our mount.ocfs2.
func (e *examination) mounts(context.Context) []Result {
	if !mounthelper.Unchecked(e.root) {
		return nil
	}
	return []Result{{"mounts", Warning,
		mounthelper.Path + " is not the program of o2cb, so a mount does not check whether unknown nodes use the volume",
		"install the package o2cb again, or type make install in its source"}}
}

// nodes asks whether the other nodes run the same configuration.
func (e *examination) nodes(ctx context.Context) []Result {
	const check = "nodes"
	if c := e.status.Cluster; e.Peers.Path == "" || c == nil || len(c.Regions) == 0 {
		return nil // without a heartbeat nobody can be asked
	}
	report, err := e.manager.Peers(ctx, e.Peers)
	if err != nil {
		return []Result{{check, Unknown, cause(err), ""}}
	}
	return compared(report)
}
