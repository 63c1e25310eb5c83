// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// A reset loses the last seconds of the journal. This file completes the boots in the journal with the records that
// survive a reset: pstore, the log in a kernel dump, the reasons that clinit and o2cb-fence save, and the fence
// records in the heartbeat blocks.

// Machine is what a node has saved about its last boots.
type Machine struct {
	Name    string    `json:"name"`
	Now     time.Time `json:"now"`               // its clock
	Journal string    `json:"journal"`           // of the last boots, the oldest first
	Records []Record  `json:"records,omitempty"` // what the kernel wrote to pstore at the end of a boot
	Dumps   []Record  `json:"dumps,omitempty"`   // the log of a kernel that has panicked, saved by kdump minutes later
	Reasons []Record  `json:"reasons,omitempty"` // why clinit or o2cb-fence has reset the node
	Store   string    `json:"store,omitempty"`   // where pstore writes to; empty where it cannot
	Gaps    []string  `json:"gaps,omitempty"`    // what Journal lacks, and why
	// Fences are the records that the node has found in its heartbeat blocks.
	Fences []fence.PastEvent `json:"fences,omitempty"`
	// Labels are the names of volumes by UUID.
	Labels map[string]string `json:"labels,omitempty"`
	// Witness is empty if the settings cannot be read, and in the answer of an older version.
	Witness WitnessMode `json:"witness,omitempty"`
	// Running is true for a running machine, and false for a disk that is mounted elsewhere.
	Running bool `json:"-"`
}

// WitnessMode says what a node's setting O2CB_KNOWN_CONNECTIONS asks of clinit's witness.
type WitnessMode string

// The modes of the witness.
const (
	WitnessOff    WitnessMode = "off"
	WitnessDryRun WitnessMode = "dry-run"
	WitnessOn     WitnessMode = "on"
)

// Record is a text that was saved when a node ended.
type Record struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// Explain says how each run of the node has ended, the oldest first. The present run is not one of them.
func (m Machine) Explain() []Verdict {
	lines, hosts := readLines(m.Journal, m.Now)
	all := splitOwnLog(lines, hosts)
	for _, r := range m.Records {
		lines, _ := readLines(r.Text, time.Time{})
		all = addRecord(all, r.Time, lines, "pstore")
	}
	for _, r := range m.Dumps {
		lines, _ := readLines(r.Text, time.Time{})
		all = addRecord(all, endBeforeDump(all, r.Time), lines, "kernel dump")
	}
	for _, r := range m.Reasons {
		from := "clinit"
		if logtext.DeclaredDead.Matches(r.Text) || logtext.WatchdogExpired.Matches(r.Text) {
			from = fenceService
		}
		all = addRecord(all, r.Time,
			[]logline.Line{{At: logline.Time{Uptime: 0}, Program: "o2cb", Text: logtext.Resets.With(r.Text)}}, from)
	}
	for _, f := range m.Fences {
		all = addRecord(all, f.LastBeat,
			[]logline.Line{{At: logline.Time{Uptime: 0}, Program: "o2cb", Text: f.String()}}, heartbeatBlock)
	}
	for _, b := range all {
		b.host, b.pstoreBackend = m.Name, m.Store
	}
	verdicts := explainAll(linkBoots(all))
	if last := len(verdicts) - 1; last >= 0 && m.isCurrentBoot(&verdicts[last]) {
		verdicts = verdicts[:last]
	}
	for i := range verdicts {
		verdicts[i].label = m.Labels[verdicts[i].region]
		verdicts[i].witness = m.Witness
		verdicts[i].describe()
	}
	return verdicts
}

// isCurrentBoot reports whether the last verdict is about a boot that has not ended.
func (m Machine) isCurrentBoot(last *Verdict) bool {
	endIsGuessed := last.Open && !last.Certain && last.Fenced == nil
	return last.IsRunning() || (m.Running && endIsGuessed)
}

// endBeforeDump returns the end of the boot whose memory kdump saved at a time. Saving can take an hour.
func endBeforeDump(all []*boot, saved time.Time) time.Time {
	for _, b := range slices.Backward(all) {
		if last := b.last.Clock; !b.isKdump && last.Before(saved) && saved.Sub(last) < time.Hour {
			return last
		}
	}
	return saved
}

// addRecord adds the lines that were saved at the end of a boot to that boot. If the journal lacks the boot,
// the lines become a new one.
//
// end is the time of the record, and from names its source for the evidence. A record is ignored if the log of its
// boot continues for more than a minute after it.
func addRecord(all []*boot, end time.Time, lines []logline.Line, from string) []*boot {
	// b is the last boot that began before the record, or nil. next is the index of the boot after it.
	next := slices.IndexFunc(all, func(b *boot) bool { return b.first.Clock.After(end) })
	if next < 0 {
		next = len(all)
	}
	var b *boot
	if next > 0 {
		b = all[next-1]
	}
	uptime := time.Duration(-1) // the uptime at the end of the record; negative if unknown
	for _, l := range lines {
		uptime = max(uptime, l.At.Uptime)
	}
	// An idle node ends long after its last line. The uptime shows whether this is still the same boot.
	sameBoot := next < len(all)
	if b != nil && uptime > 0 {
		sameBoot = end.Add(-uptime).Before(b.last.Clock)
	}
	// quiet is true if b's log has no end, and the record is from the same boot.
	quiet := b != nil && b.isCutOff() && sameBoot
	// The kernel of the record has started after the shutdown, so it is another one, however soon it has ended.
	afterShutdown := b != nil && !b.isCutOff() && uptime > 0 && !sameBoot
	switch {
	case b != nil && b.last.Clock.Sub(end) > time.Minute:
		return all // the node continued to run
	case b == nil || afterShutdown || end.Sub(b.last.Clock) > causeWindow && !quiet:
		b = &boot{first: logline.ClockTime(end), last: logline.ClockTime(end), hasKernelLines: true, fromDaemon: true}
		all = slices.Insert(all, next, b)
	case b.last.Clock.After(end):
		end = b.last.Clock
	}
	// Add the events near the end, and the notable earlier ones.
	for _, l := range lines {
		if l.At.Uptime >= 0 {
			l.At = logline.ClockTime(end.Add(l.At.Uptime - uptime)) // the journal has no uptime
		}
		e, relevant := classify(l)
		if !relevant || e.kind == bootStarted {
			continue
		}
		e.source = from
		nearEnd := !l.At.Known() || end.Sub(l.At.Clock) < causeWindow
		if nearEnd || e.isNotable() {
			b.add(l, e, relevant)
		}
	}
	b.last = logline.ClockTime(end)
	slices.SortStableFunc(b.events, func(x, y event) int {
		return cmp.Compare(x.at.Clock.UnixMicro(), y.at.Clock.UnixMicro())
	})
	return all
}
