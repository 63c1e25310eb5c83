// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/mounts/mountsource"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file derives results from a libo2cb.Status alone, without reading the
// system. Both Problems and the checks of Examine use it.

// Problems returns the problems of the running cluster and its volumes, worst first, followed by
// the unknown results. It uses only the given status. It omits problems that matter only after the
// next start, and possible kernel faults: [Examine] finds those.
func Problems(s libo2cb.Status) []Result {
	c := s.Cluster
	if c == nil || !s.Online {
		return slices.Concat(declaredDead(s.Fencing), []Result{{
			Check: "cluster",
			State: Error,
			Code:  problemcode.Offline,
			Found: "no cluster is online on this node",
			Fix:   startCluster(s),
		}}, awaitedNodes(s), volumeProblems(s), interrupted(s))
	}
	found := slices.Concat(declaredDead(s.Fencing), interrupted(s), regionProblems(c), awaitedNodes(s),
		volumeProblems(s), fencedNodes(s.Fencing), failedDevices(s.Fencing), watchdogProblems(s.Fencing))
	if len(c.Regions) > 0 {
		found = append(found, connections(s)...)
	}
	found = slices.Concat(found, storageFencing(s.Fencing), stoppedService(s), oldListener(s))
	report := cmp.Or(s.Peers, &libo2cb.PeerReport{Peers: s.Differing})
	// Unknown is no problem here, because a node with the C tools never answers.
	found = append(found, slices.DeleteFunc(peerResults(*report), func(r Result) bool { return r.State == Unknown })...)
	found = slices.DeleteFunc(found, func(r Result) bool { return r.State == OK })
	adviseOnHandshake(found, *report)
	slices.SortStableFunc(found, func(a, b Result) int { return cmp.Compare(severity[b.State], severity[a.State]) })
	return found
}

// awaitedNodes returns the silent nodes that delay a mount or a heartbeat.
func awaitedNodes(s libo2cb.Status) (results []Result) {
	if s.Cluster == nil {
		return nil
	}
	for _, n := range s.Cluster.Nodes {
		if slices.Contains(s.Fencing.Awaited, n.Number) {
			results = append(results, Result{
				Check:   "heartbeat",
				State:   Warning,
				Code:    problemcode.NodeAwaited,
				Subject: n.Name,
				Found:   "this node waits for " + n.Name + ", whose heartbeat has stopped without an unmount",
				Fix: "wait for the dead time; if you have seen that it is off, type: o2cb_ctl fence --confirm-off " +
					shellword.Quote(n.Name),
			})
		}
	}
	return results
}

// startCluster returns the command that brings a cluster online on this machine.
func startCluster(s libo2cb.Status) string {
	if len(s.Fencing.Awaited) > 0 {
		return "wait, because its start is in progress"
	}
	if s.Unconfigured {
		return "o2cb_ctl init"
	}
	return "o2cb_ctl online"
}

// severity orders the states from best to worst.
var severity = map[State]int{OK: 0, Unknown: 1, Warning: 2, Error: 3}

// Worst returns the most severe state among results, or OK if there are none.
func Worst(results []Result) State {
	worst := OK
	for _, r := range results {
		if severity[r.State] > severity[worst] {
			worst = r.State
		}
	}
	return worst
}

// interrupted warns about a change of the cluster that did not finish.
func interrupted(s libo2cb.Status) []Result {
	change := s.Interrupted
	if change == nil {
		return nil
	}
	fix := "o2cb_ctl apply completes it, o2cb_ctl undo takes it back"
	if change.Unreadable != "" {
		fix = "" // the next change deals with it
	}
	return []Result{{
		Check: "cluster",
		State: Warning,
		Code:  "change-interrupted",
		Found: change.String(),
		Fix:   fix,
	}}
}

// regionProblems returns the problems of the running heartbeat regions.
func regionProblems(c *libo2cb.ClusterStatus) []Result {
	const check = "heartbeat"
	var results []Result
	for _, r := range c.Regions {
		switch {
		case len(r.OtherSectors) > 0:
			results = append(results, Result{
				Check:   check,
				State:   Error,
				Code:    "sector-sizes-differ",
				Subject: r.Device,
				Found:   fmt.Sprintf("%s on %s: %s", r.Name, r.Device, r.Problem),
				Fix:     "unmount the volume on all nodes now, give them disks with the same sector size (blockdev --getss), and type: " + removeIndex("DEVICE") + "; fsck.ocfs2 -f DEVICE",
			})
		case r.Problem != "":
			results = append(results, Result{
				Check:   check,
				State:   Error,
				Code:    "region-problem",
				Subject: r.Device,
				Found:   fmt.Sprintf("%s on %s: %s", r.Name, r.Device, r.Problem),
			})
		// AgeMS is the age of this node's last heartbeat. It counts as late
		// after a third of the dead time.
		case r.AgeMS != nil && *r.AgeMS/1000 > int64(c.Timing.DeadTimeS)/3:
			results = append(results, Result{
				Check:   check,
				State:   Error,
				Code:    "own-heartbeat-late",
				Subject: r.Device,
				Found: fmt.Sprintf("this node has written no heartbeat to %s for %d s; after %d s it resets itself",
					r.Device, *r.AgeMS/1000, c.Timing.DeadTimeS),
				Fix: "check the disk, and the path to it",
			})
		}
	}
	return results
}

// connections reports the state of each other node while a heartbeat runs. The kernel counts overdue nodes as
// alive until their dead time is over.
func connections(s libo2cb.Status) []Result {
	const check = "network"
	c := s.Cluster
	f := s.Fencing
	silent := s.SilentNodes()
	var results []Result
	var connected, unknown []string
	for _, n := range c.Nodes {
		switch {
		// The first matching case decides. The first three skip this node, and
		// the nodes that other functions report. Live and Connected are nil if
		// they are unknown.
		case n.Local:
		case slices.ContainsFunc(c.Regions, func(r libo2cb.RegionStatus) bool { return slices.Contains(r.OtherSectors, n.Number) }):
			// The node uses another sector size, which regionProblems reports.
		case isFenced(f, n.Name) || slices.Contains(f.Suspects, n.Name): // see fencedNodes
		case n.Live != nil && !*n.Live:
			results = append(results, Result{
				Check:   check,
				State:   Warning,
				Code:    problemcode.NodeDown,
				Subject: n.Name,
				Found:   n.Name + " has no heartbeat: it is down, offline, has nothing mounted, or uses another disk or a copy",
				Fix:     downNodeFix(f, n.Name),
			})
		case slices.Contains(f.Unrecovered, n.Number):
			results = append(results, Result{
				Check:   "heartbeat",
				State:   Error,
				Code:    problemcode.NodeUnrecovered,
				Subject: n.Name,
				Found:   n.Name + " has rebooted, and this node has missed its death; its old locks block volumes and services",
				Fix:     "unmount all OCFS2 volumes on " + n.Name + ", or reboot it",
			})
		// A connection outlasts a power cut by some seconds, so it does not show that the disk is the cause.
		case n.Connected != nil && *n.Connected && slices.Contains(f.Overdue, n.Number):
			results = append(results, Result{
				Check:   "heartbeat",
				State:   Warning,
				Code:    problemcode.NodeLate,
				Subject: n.Name,
				Found: fmt.Sprintf("%s has stopped writing heartbeats to a disk; volumes and locks can block for %d s",
					n.Name, c.Timing.DeadTimeS),
				Fix: silentNodeFix(n.Name),
			})
		case n.Connected != nil && *n.Connected:
			connected = append(connected, n.Name)
		case s.IsLate(n) && (n.Live == nil || slices.Contains(silent, n.Name)):
			results = append(results, Result{
				Check:   check,
				State:   Warning,
				Code:    problemcode.NodeLate,
				Subject: n.Name,
				Found:   fmt.Sprintf("%s is late with its heartbeat; after %d s it counts as dead", n.Name, c.Timing.DeadTimeS),
				Fix:     silentNodeFix(n.Name),
			})
		case n.Live == nil || n.Connected == nil:
			unknown = append(unknown, n.Name)
		case n.Joining:
			results = append(results, Result{
				Check:   check,
				State:   Warning,
				Code:    problemcode.NodeJoining,
				Subject: n.Name,
				Found:   n.Name + " is not connected, while a node joins or leaves",
				Fix:     "wait some seconds",
			})
		default:
			results = append(results, Result{
				Check:   check,
				State:   Error,
				Code:    problemcode.NodeUnreachable,
				Subject: n.Name,
				Found:   fmt.Sprintf("%s has a heartbeat, but does not answer on the network", n.Name),
				Fix:     "check the network between the nodes, and " + firewallFix(n.Port),
			})
		}
	}
	if len(unknown) > 0 {
		results = append(results, Result{
			Check: check,
			State: Unknown,
			Code:  "connection-unknown",
			Found: "cannot tell whether " + strings.Join(unknown, ", ") + " is connected",
			Fix:   "run as root; if you are root, the disk was slow: try again",
		})
	}
	if len(connected) > 0 {
		results = append(results, passed(check, "connected to "+strings.Join(connected, ", ")))
	}
	return results
}

func silentNodeFix(node string) string {
	return "start " + node + " if it is off; if it is running, type there: o2cb_ctl doctor"
}

// downNodeFix is silentNodeFix for a node without a heartbeat. It may have been reinstalled with only ocfs2-tools, whose
// error does not name the reservation.
func downNodeFix(f fence.Report, node string) string {
	for _, d := range f.Disks {
		if d.State == fence.Protected {
			return silentNodeFix(node) + "; if that command is missing, " + node + " needs the package o2cb, because " + d.Name + " is reserved"
		}
	}
	return silentNodeFix(node)
}

// peerResults reports which nodes run the same configuration as this one, and which differ.
func peerResults(report libo2cb.PeerReport) []Result {
	const check = "nodes"
	var results []Result
	var same []string
	for _, p := range report.Peers {
		switch p.State {
		case libo2cb.PeerSame:
			same = append(same, p.Name)
		case libo2cb.PeerDiffers:
			results = append(results, differingPeer(p)...)
		default:
			results = append(results,
				Result{
					Check:   check,
					State:   Unknown,
					Code:    "peer-unknown",
					Subject: p.Name,
					Found:   "the configuration of " + p.Name + ": " + p.Reason,
				})
		}
	}
	if len(same) > 0 {
		results = append(results, passed(check, "the same configuration runs on "+strings.Join(same, ", ")))
	}
	return results
}

// differingPeer returns a result for each mount that differs on a peer, and one
// for all other differences together. That one has the fix for the last setting
// that needs a special fix, if there is any.
func differingPeer(p libo2cb.Peer) []Result {
	const check = "nodes"
	var results []Result
	code := "peer-differs"
	fix := "type clbuild on the node whose files are right, then o2cb_ctl apply on each node"
	var differences []string
	for _, d := range p.Differences {
		// A difference with a path is about a mount, and gets its own
		// result.
		if d.Path != "" {
			results = append(results, mountDifference(p.Name, d))
			continue
		}
		differences = append(differences, d.String())
		if slices.ContainsFunc(new(settings.Settings).Uncopied(), func(c settings.Change) bool {
			return c.Variable == d.Setting
		}) {
			code = "peer-setting-differs"
			fix = "write the same " + d.Setting + " into the settings file of every node, then type o2cb_ctl load on each"
		}
		// apply keeps a value that was set by hand, unless the settings have one.
		if setting := cluster.Setting(d.Setting); slices.Contains(cluster.TimingSettings(), setting) {
			code = "peer-timing-differs"
			fix = "write the same " + settings.Variable(setting) +
				" into the settings file of every node, then type o2cb_ctl apply on each"
		}
	}
	// Only mounts differ, and they have been reported.
	if differences == nil && len(p.Differences) > 0 {
		return results
	}
	return append(results, Result{
		Check:   check,
		State:   Warning,
		Code:    code,
		Subject: p.Name,
		Found:   p.Name + " runs a different configuration: " + strings.Join(differences, "; "),
		Fix:     fix,
	})
}

// mountDifference reports a mount point behind which another node has other storage.
func mountDifference(node string, d peers.Difference) Result {
	const publish = "; then type o2cb_ctl status on both nodes"
	r := Result{
		Check:   "volumes",
		State:   Warning,
		Code:    problemcode.VolumeDiffers,
		Subject: node + ":" + d.Path,
		Found:   fmt.Sprintf("%s is %s on %s, and %s here", d.Path, d.Theirs, node, d.Own),
		Fix: "on the wrong node, unmount " + d.Path +
			", correct /etc/fstab with UUID= for the volume, and mount it again" + publish,
	}
	if d.Setting == mountsource.SettingDisk {
		r.State, r.Code = Error, problemcode.VolumeCopy
		r.Fix = "unmount the copy now, connect its node to the shared disk, and reboot that node" + publish
	}
	return r
}
