// SPDX-License-Identifier: Apache-2.0

// Package witness is a tiebreaker: it helps the right node to survive a network partition between two nodes.
//
// After such a partition, the kernel keeps the node with the lower number, even if it is that node's network that
// failed. The witness finds out whose network has failed by probing the known connections, which are addresses
// outside the cluster. If the node that the kernel would keep gets no replies at all, it resets itself early enough
// for the other node to continue. The node that the kernel would not keep does nothing.
//
// A round probes all known connections and all other nodes once. The network is silent while none of them answers. A
// verdict is the decision after a round whether this node resets itself.
//
// Silence counts only if the other node was reachable before, by ping or on the kernel's own connection. A node never
// resets itself while that connection carries data.
//
// [Judge] implements the rules, without access to the network or a clock. [Witness] probes the network once a second,
// and reads the disks only while the network is silent.
//
// This package exists for clinit itself. Other programs should use the packages clinit and cltab.
package witness

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stall"
)

// Witness watches the network of one node. Set the exported fields before Run. The others belong to the goroutine of
// Run, which also calls all the functions.
type Witness struct {
	// Settings returns the known connections, and whether a verdict is only logged. It is called
	// every ten seconds.
	Settings func() (known []settings.Connection, dryRun bool)
	// Cluster returns this node's cluster as registered in the kernel, or nil if there is none.
	Cluster func() *cluster.Cluster
	// ResetFor resets this node and records the reason. If it is nil, the witness writes the reason
	// to Note and calls Reset.
	ResetFor func(why string)
	Reset    func()
	// Tell is called with each new Report.
	Tell func(Report)
	Log  logrus.FieldLogger

	// Note is the file in which package reset records the reasons for resets, because the log is
	// lost in a reset. The next witness logs the new entries. It may be empty.
	Note string

	config     *probeConfig
	judge      *Judge
	disks      disks  // nil unless the network is silent
	last       Report // the last one that was passed to Tell
	lastLogged string // the reason of the last verdict that was logged

	failures errorlog.Filter
	noLinks  bool // the kernel has failed to list its connections, and that is logged
}

// The intervals between two rounds of probes, and between two readings of the settings.
const (
	roundInterval  = time.Second
	reloadInterval = 10 * time.Second
)

// Run watches the network until ctx ends.
func (w *Witness) Run(ctx context.Context) {
	defer func() { w.disks.close() }() // a closure, because w.disks is set later
	w.logPastResets()
	for {
		began := time.Now()
		pause := w.round(ctx, began)
		if patience.Sleep(ctx, pause-time.Since(began)) != nil {
			return
		}
	}
}

// round probes all targets once. It returns the time from its start to the next round.
func (w *Witness) round(ctx context.Context, now time.Time) time.Duration {
	// Reload only while the network answers. A reload can replace the judge, which would forget the silence.
	if w.config == nil || now.Sub(w.config.loaded) >= reloadInterval && w.judge.Silent().IsZero() {
		w.reload(ctx, now)
	}
	if len(w.config.known) == 0 || w.config.cluster == nil {
		w.publish(Report{DryRun: w.config.dryRun}, now)
		return reloadInterval
	}
	r := Round{Began: now}
	// Read the disks while the probes wait for their answers.
	results := make(chan map[target]bool)
	go func() { results <- probe(w.config.targets()) }()
	if !w.judge.Silent().IsZero() {
		r.Beating = w.aliveOnDisk(ctx)
	}
	answered := <-results
	report := Report{DryRun: w.config.dryRun}
	for _, k := range w.config.known {
		answers := answered[k.target]
		r.Known = r.Known || answers
		report.Known = append(report.Known, Heard{Name: k.name, Answers: answers})
	}
	for _, p := range w.config.peers {
		r.Peer = r.Peer || answered[p]
	}
	r.Link = w.lastPacket()
	r.Ended = time.Now()
	verdict := w.judge.Hear(r)
	report.Armed, report.Silent = w.judge.Armed(), w.judge.Silent()
	w.publish(report, now)
	w.act(verdict)
	return roundInterval
}

// lastPacket returns when another node last sent data to the kernel. It is zero if there is no connection.
func (w *Witness) lastPacket() (last time.Time) {
	now := time.Now()
	silences, err := stall.Silences(w.config.cluster)
	if err != nil && !w.noLinks {
		w.Log.Warnf("the witness works only if the other nodes answer ping: %v; try modprobe tcp_diag", err)
	}
	w.noLinks = err != nil
	for _, silence := range silences {
		if at := now.Add(-silence); at.After(last) {
			last = at
		}
	}
	return last
}

// aliveOnDisk returns the nodes that write heartbeats. The disks are read only while the network is silent.
func (w *Witness) aliveOnDisk(ctx context.Context) []int {
	if w.disks == nil {
		var err error
		w.disks, err = openDisks(w.config.cluster.Regions)
		if err != nil {
			w.failures.Report(w.Log.Warnf, "the witness cannot read from the disk which nodes are alive", err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return w.disks.alive(ctx)
}

// publish sets Since for each known connection, and calls Tell if the report has changed.
func (w *Witness) publish(r Report, now time.Time) {
	for i := range r.Known {
		r.Known[i].Since = now
		for _, h := range w.last.Known {
			if h.Name == r.Known[i].Name && h.Answers == r.Known[i].Answers {
				r.Known[i].Since = h.Since
			}
		}
	}
	if !r.equal(w.last) {
		w.last = r
		w.Tell(r)
	}
}

// act logs a verdict, and carries it out.
func (w *Witness) act(v Verdict) {
	switch {
	case w.judge.Silent().IsZero():
		if w.lastLogged != "" {
			w.Log.Info("the network answers again")
		}
		w.disks.close()
		w.disks, w.lastLogged = nil, ""
	case v.Reset && !w.config.dryRun:
		w.Log.Error(logtext.Resets.With(v.Why))
		w.reset(v.Why)
	case v.Reset && w.lastLogged != dryRunLogged:
		w.Log.Errorf("%s is set, but otherwise this node would reset itself now: %s", settings.DryRun, v.Why)
		w.lastLogged = dryRunLogged
	case !v.Reset && w.lastLogged != v.Why:
		w.Log.Warnf("the network is silent since %s: %s", w.judge.Silent().Format(time.TimeOnly), v.Why)
		w.lastLogged = v.Why
	}
}

// dryRunLogged is the value of lastLogged after a dry run has logged a reset.
const dryRunLogged = "would"

// reset records the reason, and resets this node.
func (w *Witness) reset(why string) {
	if w.ResetFor != nil {
		w.ResetFor(why)
		return
	}
	if w.Note != "" {
		if err := reset.Keep(w.Note, why); err != nil {
			w.Log.Warnf("cannot save the reason for the reset: %v", err)
		}
	}
	w.Reset()
}

// logPastResets logs the reasons for the resets that no witness has logged yet.
func (w *Witness) logPastResets() {
	if w.Note == "" {
		return
	}
	news, err := reset.News(w.Note)
	for _, r := range news {
		w.Log.Warn(logtext.HasReset.With(r.Time.Local().Format(time.DateTime), r.Why))
	}
	if err != nil {
		w.Log.Warnf("cannot read why this node has reset itself: %v", err)
	}
}

// Report is the state of the network as a witness sees it. Each change produces a new Report.
type Report struct {
	Known  []Heard   `json:"known"`            // the known connections
	DryRun bool      `json:"dryRun,omitempty"` // a verdict is only logged
	Armed  bool      `json:"armed"`            // a known connection has answered at least once, so a verdict is possible
	Silent time.Time `json:"silent,omitzero"`  // when the network fell silent
}

// Heard is the state of a known connection.
type Heard struct {
	Name    string    `json:"name"` // as written in the settings
	Answers bool      `json:"answers"`
	Since   time.Time `json:"since"` // when Answers last changed
}

// CutOff reports whether there are known connections, and none answers.
func (r Report) CutOff() bool {
	return len(r.Known) > 0 && !slices.ContainsFunc(r.Known, func(h Heard) bool { return h.Answers })
}

// String describes how many known connections answer.
func (r Report) String() string {
	answer := 0
	for _, h := range r.Known {
		if h.Answers {
			answer++
		}
	}
	return fmt.Sprintf("connections %d/%d", answer, len(r.Known))
}

// equal reports whether two reports are equal, ignoring Since.
func (r Report) equal(other Report) bool {
	sameState := r.DryRun == other.DryRun && r.Armed == other.Armed && r.Silent.Equal(other.Silent)
	sameAnswer := func(a, b Heard) bool { return a.Name == b.Name && a.Answers == b.Answers }
	return sameState && slices.EqualFunc(r.Known, other.Known, sameAnswer)
}
