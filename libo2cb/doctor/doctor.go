// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"os/exec"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// State is the outcome of a check.
type State string

// The states of a check.
const (
	OK      State = "ok"
	Warning State = "warning" // it works, but may fail soon
	Error   State = "error"   // it does not work
	Unknown State = "unknown" // the check could not be made
)

// Result is one finding of a check.
type Result struct {
	Check string `json:"check"` // its name: configuration, settings, permissions, kernel, panic, last words, cluster, mounts, heartbeat, storage, fencing, network, nodes, volumes, guests
	State State  `json:"state"` // ok, warning, error or unknown
	Found string `json:"found"`
	Fix   string `json:"fix,omitempty"` // what to do; if it is missing, Found includes the fix
}

// Report holds the results of all checks, in the order in which to fix them.
type Report struct {
	Errors   int      `json:"errors"`
	Warnings int      `json:"warnings"`
	Results  []Result `json:"results"`
}

// Options select what to examine. The zero value examines this machine, and skips the checks that
// need other processes.
type Options struct {
	// System holds the options for the Manager.
	System libo2cb.Options
	// Peers controls how the other nodes are queried for their configuration. If its Path is empty,
	// they are not queried.
	Peers libo2cb.PeerOptions
	// Reader creates the process that reads a heartbeat region, as in [libo2cb.ReadBeating]. If it
	// is nil, the disks are not read.
	Reader func(device, region string) (*exec.Cmd, error)
	// CheckVolume finds the volume that a source of fstab names, and makes the checks of
	// [libo2cb.DryRun.CheckHeartbeat] if a cluster is online. It returns nil, nil for a source that is not a disk.
	// When CheckVolume is nil, the disks of volumes that are not mounted are not read.
	CheckVolume func(ctx context.Context, source string) (*volume.Volume, error)
	// MeasureVolumes fills in Bytes of the mounted volumes. When it is nil, they are not compared with their disks.
	MeasureVolumes func(ctx context.Context, volumes []libo2cb.VolumeStatus)
	// TestFenceDevice is usually [fence.Test], which needs root. It is called for each node that has a fence file, in
	// parallel and for at most 20 seconds. When it is nil, no agent runs, and the service's last check is reported.
	TestFenceDevice func(ctx context.Context, node string) (fence.TestResult, error)
	// CheckGuests examines the virtual machines that run on this node. It gets the names of the other
	// nodes of the running cluster. When it is nil, they are not examined.
	CheckGuests func(ctx context.Context, otherNodes []string) []Result
}

// examination is what the checks look at.
type examination struct {
	Options
	manager *libo2cb.Manager
	root    string
	status  libo2cb.Status
	unread  error            // why status is empty
	preview *libo2cb.Preview // nil when the files do not say what this machine is to run
	wanted  *cluster.Cluster // what it is to run, its own node marked; nil without a preview
	refused cluster.Findings // errors of the settings file
}

// Examine runs all checks. It waits at most a few seconds for other nodes and for disks. The only
// error is ctx.Err().
func Examine(ctx context.Context, o Options) (Report, error) {
	e := &examination{Options: o, manager: libo2cb.New(o.System), root: cmp.Or(o.System.Root, "/")}
	e.status, e.unread = e.manager.Status(ctx)
	if e.status.Cluster != nil && e.Reader != nil {
		libo2cb.ReadBeating(ctx, e.status.Cluster, e.Reader)
	}
	r := Report{Results: []Result{}}
	for _, check := range []func(context.Context) []Result{ // in the order in which to fix what they find
		e.configuration, e.settings, e.permissions, e.kernel, e.afterPanic, e.lastWords, e.running, e.mounts, e.heartbeat, e.startable, e.storage, e.fencing,
		e.fenceDevices, e.network, e.nodes, e.volumes, e.bootChecks, e.dataRisks, e.guests,
	} {
		r.Results = append(r.Results, check(ctx)...)
	}
	for _, found := range r.Results {
		switch found.State {
		case Error:
			r.Errors++
		case Warning:
			r.Warnings++
		}
	}
	return r, ctx.Err()
}

func (e *examination) guests(ctx context.Context) []Result {
	if e.CheckGuests == nil {
		return nil
	}
	var others []string
	if e.status.Cluster != nil {
		for _, n := range e.status.Cluster.Nodes {
			if !n.Local {
				others = append(others, n.Name)
			}
		}
	}
	return e.CheckGuests(ctx, others)
}

// path puts the root in front of a path.
func (e *examination) path(rel string) string { return filepath.Join(e.root, rel) }

// text returns a small file of the kernel without its newline, empty when it cannot be read.
func (e *examination) text(rel string) string {
	text, _ := smallfile.Read(e.path(rel))
	return text
}

// orOK returns the results of a check or, without any, one that says what is in order.
func orOK(results []Result, check, found string) []Result {
	if len(results) == 0 {
		return []Result{{check, OK, found, ""}}
	}
	return results
}
