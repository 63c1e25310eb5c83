// SPDX-License-Identifier: Apache-2.0

// Package doctor looks for common faults of an O2CB cluster on one node, and says how to fix
// them: errors in the files, a kernel without the driver, a host that is not a node, a
// firewall, nodes with different configurations, disks whose time limits do not fit, a virtual
// machine that can damage a volume after a pause.
//
//	report, err := doctor.Examine(ctx, doctor.Options{})
//	…
//	for _, r := range report.Results {
//		fmt.Println(r.State, r.Check, r.Found, r.Fix)
//	}
//
// It changes nothing.
//
// A check is a method of examination that returns results. It returns none if
// it does not apply to this machine. The checks use these words:
//   - A heartbeat is a write that a node makes to a shared disk every 2 s. A
//     region is the disk area for these writes.
//   - The dead time is how long a node may miss its heartbeats before the
//     others declare it dead. A node that cannot write for that long resets
//     itself.
//   - Fencing keeps a failed node from writing. A fence device switches the
//     node off. Storage fencing reserves the disks, so that they refuse its
//     writes. With watchdog fencing, a node that is cut off resets itself
//     within seconds.
//   - The service is o2cb-fence, which does the fencing.
//
// Do not use it to decide whether a node may go online: Manager.Online refuses what cannot
// work.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/mounts/mounthelper"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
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
	Check string `json:"check"` // its name: configuration, settings, permissions, kernel, panic, last words, cluster, mounts, heartbeat, storage, fencing, network, nodes, volumes, guests, locks
	State State  `json:"state"` // ok, warning, error or unknown
	// Code names the kind of problem, such as volume-full. Unlike the words of Found, it does not change. It is missing if the state is ok.
	Code string `json:"code,omitempty"`
	// Subject is the node, mount point, disk, group or file that has the problem. It is missing for this node as a whole.
	Subject string `json:"subject,omitempty"`
	Found   string `json:"found"`
	Fix     string `json:"fix,omitempty"` // what to do; if it is missing, Found includes the fix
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
	// and ReadBeating are nil, the disks are not read.
	Reader func(device, region string) (*exec.Cmd, error)
	// ReadBeating, if not nil, is called in place of [libo2cb.ReadBeating], and Reader is not used.
	ReadBeating func(ctx context.Context, c *libo2cb.ClusterStatus)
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
	// CheckWitness returns why the witness of clinit(8) cannot act on this node, and the fix. The problem is empty if it
	// can. When CheckWitness is nil, only the settings are read.
	CheckWitness func() (problem, fix string)
}

// examination holds the state that the checks share.
type examination struct {
	Options
	manager        *libo2cb.Manager
	root           string
	status         libo2cb.Status
	statusErr      error            // why status is empty
	preview        *libo2cb.Preview // nil if the configuration cannot be used
	wanted         *cluster.Cluster // the configured cluster, with the local node marked; nil without a preview
	settingsErrors cluster.Findings // errors of the settings file

	peers libo2cb.PeerReport // set by e.nodes
}

// Examine runs all checks. A check of disks or of fence devices can take up to 20 seconds. The only
// error is ctx.Err().
func Examine(ctx context.Context, o Options) (Report, error) {
	e := &examination{Options: o, manager: libo2cb.New(o.System), root: cmp.Or(o.System.Root, "/")}
	e.status, e.statusErr = e.manager.Status(ctx)
	switch {
	case e.status.Cluster == nil:
		// No heartbeat runs.
	case e.ReadBeating != nil:
		e.ReadBeating(ctx, e.status.Cluster)
	case e.Reader != nil:
		libo2cb.ReadBeating(ctx, e.status.Cluster, e.Reader)
	}
	r := Report{Results: []Result{}}
	// Some checks use what earlier ones have stored in e: configuration sets
	// preview, wanted and settingsErrors, and nodes sets peers.
	for _, check := range []func(context.Context) []Result{ // in the order in which to fix what they find
		e.configuration, e.settings, e.permissions, e.kernel, e.confinement, e.afterPanic,
		e.lastWords, e.running, e.mounts, e.heartbeat, e.stoppedHeartbeats, e.storage, e.fencing,
		e.watchdog, e.fenceDevices, e.network, e.sendBuffers, e.networkSplit,
		e.nodes, e.volumes, e.bootChecks, e.mountTimeouts, e.dataRisks, e.guests,
	} {
		r.Results = append(r.Results, check(ctx)...)
	}
	adviseOnHandshake(r.Results, e.peers)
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

// path returns a path below the root of the examined system.
func (e *examination) path(rel string) string { return filepath.Join(e.root, rel) }

// text returns the content of a small kernel file without its newline, or "" if it cannot be read.
func (e *examination) text(rel string) string {
	text, _ := smallfile.Read(e.path(rel))
	return text
}

// passed returns a result with the state OK.
func passed(check, found string) Result { return Result{Check: check, State: OK, Found: found} }

// orOK returns the results of a check. If there are none, it returns one OK result with the text found.
func orOK(results []Result, check, found string) []Result {
	if len(results) == 0 {
		return []Result{passed(check, found)}
	}
	return results
}

// running checks that the running cluster matches the configuration files.
func (e *examination) running(context.Context) []Result {
	const check = "cluster"
	if e.statusErr != nil {
		return []Result{{
			Check: check,
			State: Error,
			Code:  "cluster-unreadable",
			Found: "the running cluster cannot be read: " + cause(e.statusErr),
		}}
	}
	results := interrupted(e.status)
	c := e.status.Cluster
	if c == nil || !e.status.Online {
		return append(results, Result{
			Check: check,
			State: Warning,
			Code:  problemcode.Offline,
			Found: "no cluster is online",
			Fix:   startCluster(e.status),
		})
	}
	if e.preview != nil {
		for _, region := range e.preview.Broken {
			results = append(results, Result{
				Check:   check,
				State:   Warning,
				Code:    "region-without-device",
				Subject: region,
				Found:   "region " + region + " has no device, because its start was cut short",
				Fix:     "o2cb_ctl heartbeat stop " + region,
			})
		}
		if n := len(e.preview.Plan.Steps); n > 0 {
			results = append(results, Result{
				Check: check,
				State: Warning,
				Code:  problemcode.NotApplied,
				Found: fmt.Sprintf("the running cluster differs from the files; steps to change it: %d, first: %s",
					n, e.preview.Plan.Steps[0]),
				Fix: "o2cb_ctl plan, then o2cb_ctl apply",
			})
		}
	}
	for _, u := range c.Unsaved {
		results = append(results, Result{
			Check:   check,
			State:   Warning,
			Code:    "setting-unsaved",
			Subject: u.Variable,
			Found:   fmt.Sprintf("%s was set to %s by hand, and is %s after the next start", u.Setting, u.Value, u.Next),
			Fix:     "write " + u.Variable + "=" + u.Value + " into the settings file of every node",
		})
	}
	return orOK(results, check, c.Name+" is online, and matches the configuration files")
}

// heartbeat checks the running heartbeat regions.
func (e *examination) heartbeat(context.Context) []Result {
	const check = "heartbeat"
	c := e.status.Cluster
	if c == nil || !e.status.Online {
		return nil
	}
	if len(c.Regions) == 0 {
		return []Result{passed(check, "none runs yet: the first mount starts one")}
	}
	results := orOK(regionProblems(c), check, fmt.Sprintf("%d running", len(c.Regions)))
	for _, r := range c.Regions {
		if r.Kept != "" {
			results = append(results, passed(check, r.Kept+"; see HEARTBEAT in o2cb(7)"))
		}
	}
	return results
}

// mounts warns if mount(8) does not run our mount.ocfs2.
func (e *examination) mounts(context.Context) []Result {
	if !mounthelper.Unchecked(e.root) {
		return nil
	}
	return []Result{{
		Check: "mounts",
		State: Warning,
		Code:  "mount-helper-foreign",
		Found: mounthelper.Path + " is not the program of o2cb, so a mount does not check whether unknown nodes use the volume",
		Fix:   "install the package o2cb again, or type make install in its source; a package made with DESTDIR must replace the helper itself, see docs/install.md",
	}}
}

// nodes checks that the other nodes run the same configuration.
func (e *examination) nodes(ctx context.Context) []Result {
	const check = "nodes"
	if c := e.status.Cluster; e.Peers.Path == "" || c == nil || len(c.Regions) == 0 {
		return nil // querying other nodes needs a heartbeat
	}
	report, err := e.manager.Peers(ctx, e.Peers)
	if err != nil {
		return []Result{{
			Check: check,
			State: Unknown,
			Code:  "peers-unknown",
			Found: cause(err),
		}}
	}
	e.peers = report
	return peerResults(report)
}
