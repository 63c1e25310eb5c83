// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// peerLogs writes what node alpha logs about node beta, which has the number 1.
func peerLogs(lines ...testLine) []NodeLog {
	return []NodeLog{{Node: "alpha", Journal: strings.ReplaceAll(stamped(time.RFC3339Nano)(lines), "Z beta ", "Z alpha ")}}
}

const (
	betaIdle = "o2net: Connection to node beta (num 1) at 192.0.2.2:7777 has been idle for 30.0 secs."
	betaGone = "o2net: No longer connected to node beta (num 1) at 192.0.2.2:7777"
	betaDead = "o2cb: o2dlm has evicted node 1 from domain clinit"
	stays    = "(kworker/0:2,21,0):o2quo_make_decision:152 not fencing this node, heartbeating: 2, connected: 1, lowest: 0 (reachable)"
)

// wrote is how o2hbmonitor gives the time of a last heartbeat.
func wrote(at float64) string { return timeAt(at).Local().Format(time.DateTime) }

// neighbours are what another node sees when beta ends after 500 s.
var neighbours = map[string]struct {
	views []NodeLog
	alone Cause  // what they say if beta cannot be asked
	both  Cause  // and together with its journal, which has no warnings
	want  string // in the summary of both
}{
	"disk hangs": {peerLogs(kernelMessage(469, "o2hb: receive negotiate timeout message from node 1 on region AB12 (dm-0)."), kernelMessage(503, betaGone)), Disk, Disk, "could not write its heartbeat"},
	"disk lost": {peerLogs(testLine{460, "o2hbmonitor", "Node beta has written no heartbeat to /dev/dm-0 since " + wrote(438)}, kernelMessage(503, betaGone)),
		Disk, Disk, "could not write its heartbeat"},
	"split": {peerLogs(kernelMessage(429, betaIdle), kernelMessage(500, stays)), Network, Network, "lost the network to alpha"},
	"power cut": {peerLogs(kernelMessage(530, betaIdle), testLine{530, "o2hbmonitor", "Node beta has written no heartbeat to /dev/dm-0 since " + wrote(499)}, kernelMessage(566, betaGone)),
		Silent, Silent, "the shared disk was not the cause"},
	"power cut, seen by the kernel alone": {peerLogs(kernelMessage(530, betaIdle), kernelMessage(566, betaGone)), Silent, Silent, "a power cut"},
	"paused": {peerLogs(kernelMessage(530, betaIdle), kernelMessage(566, betaGone), kernelMessage(566, betaDead),
		testLine{590, "o2hbmonitor", "Node beta was reset: it starts its heartbeat on /dev/dm-0 again, and had not left. It wrote the last one at " + wrote(578)}), Paused, Paused, "paused"},
	"split, with a connection that ends": {peerLogs(kernelMessage(429, betaGone), kernelMessage(500, stays), kernelMessage(562, betaDead),
		testLine{520, "o2hbmonitor", "Node beta has written no heartbeat to /dev/dm-0 since " + wrote(500)}), Network, Network, "lost the network to alpha"},
	"left":         {peerLogs(kernelMessage(500, "o2net: Connection to node beta (num 1) at 192.0.2.2:7777 shutdown, state 8"), kernelMessage(500, betaGone)), Reboot, Silent, "had left the cluster cleanly"},
	"another node": {peerLogs(kernelMessage(469, "o2hb: receive negotiate timeout message from node 11 on region AB12 (dm-0)."), kernelMessage(503, betaGone)), Silent, Silent, "a power cut"},
}

// TestTimeouts: where a connection may be silent for longer than a disk, a power cut looks nearly like a lost disk.
func TestTimeouts(t *testing.T) {
	for idle, want := range map[int64]Cause{30_000: Disk, 60_000: Silent} {
		views := peerLogs(testLine{521, "o2hbmonitor", "Node beta has written no heartbeat to /dev/dm-0 since " + wrote(500)}, kernelMessage(563, betaGone), kernelMessage(563, betaDead))
		views[0].IdleMS, views[0].DeadMS = idle, 60_000
		if v, _ := ExplainFromPeers("beta", "1", views); v.Cause != want {
			t.Errorf("idle timeout %d ms: %s", idle, v.Summary)
		}
	}
}

// TestSecondEnd: what the others logged about an earlier end or stall says nothing about this end.
func TestSecondEnd(t *testing.T) {
	back := testLine{440, "o2hbmonitor", "Node beta was reset: it starts its heartbeat on /dev/dm-0 again, and had not left. It wrote the last one at " + wrote(290)}
	for name, views := range map[string][]NodeLog{
		"power cut": peerLogs(back),
		"stall":     peerLogs(testLine{380, "o2hbmonitor", "Node beta writes its heartbeat to /dev/dm-0 again"}),
		"split":     peerLogs(kernelMessage(360, betaIdle), kernelMessage(420, stays), back),
	} {
		v := answer(t, Machine{Name: "beta", Journal: journalOf(nil)})
		if v.AddPeerLogs(views, "1"); v.Cause != Silent {
			t.Errorf("a power cut after a %s: %s", name, v.Summary)
		}
	}
}

func TestCompare(t *testing.T) {
	for name, c := range neighbours {
		if v, found := ExplainFromPeers("beta", "1", c.views); !found || v.Cause != c.alone || len(v.Evidence) == 0 || !strings.Contains(v.Fix+v.Summary, " ") {
			t.Errorf("%s, not asked: %t, %s: %s", name, found, v.Cause, v.Summary)
		}
		v := answer(t, Machine{Name: "beta", Journal: journalOf(nil)})
		if v.AddPeerLogs(c.views, "1"); v.Cause != c.both || v.Certain || !strings.Contains(v.Summary, c.want) {
			t.Errorf("%s: %s: %s", name, v.Cause, v.Summary)
		}
	}
	if v, found := ExplainFromPeers("beta", "1", peerLogs(testLine{1, "sshd", "x"})); found {
		t.Errorf("nothing was seen: %+v", v)
	}
}

// TestCompareKeepsReasons: what a node has kept itself is not overruled.
func TestCompareKeepsReasons(t *testing.T) {
	for name, c := range neighbours {
		m := Machine{Name: "beta", Journal: journalOf(nil), Records: []Record{{timeAt(500), console(ends["panic"].log)}}}
		v := answer(t, m)
		if v.AddPeerLogs(c.views, "1"); v.Cause != Panic {
			t.Errorf("%s: %s: %s", name, v.Cause, v.Summary)
		}
	}
}

// TestBackSoon: a node that has booted again within a minute writes heartbeats after its eviction. It was not paused.
func TestBackSoon(t *testing.T) {
	views := peerLogs(kernelMessage(501, betaGone), kernelMessage(516, betaDead))
	views[0].Now, views[0].Heartbeats = timeAt(541), []Heartbeat{{Number: 1, Device: "sda", Time: timeAt(540)}}
	v := Verdict{Node: "beta", Cause: Silent}
	v.boot = &boot{}
	v.at = logline.ClockTime(timeAt(500))
	if v.AddPeerLogs(views, "1"); v.Cause != Silent {
		t.Errorf("%s: %s", v.Cause, v.Summary)
	}
}

const (
	betaJoins  = "o2net: Accepted connection from node beta (num 1) at 192.0.2.2:7777"
	betaCloses = "o2net: Connection to node beta (num 1) at 192.0.2.2:7777 shutdown, state 8"
)

// TestOtherBoots: the log of beta ends after 500 s, and beta starts again after 550 s.
func TestOtherBoots(t *testing.T) {
	fenced := func(at float64) testLine {
		return testLine{at, fenceService, "fenced node beta: alpha switched it off because it was silent"}
	}
	lastBeat := testLine{506, "o2hbmonitor", logtext.NodeFenced.With("beta", "sda", wrote(500))}
	unmounted := peerLogs()
	unmounted[0].Heartbeats = []Heartbeat{{Number: 1, Device: "sda", Time: timeAt(590), Left: true}}
	for name, c := range map[string]struct {
		views    []NodeLog
		cause    Cause
		evidence []float64 // the times of what alpha adds
	}{
		"the next boot unmounts": {peerLogs(fenced(505), lastBeat, kernelMessage(506, betaGone), kernelMessage(570, betaJoins), kernelMessage(583, betaCloses), kernelMessage(583, betaGone)),
			Silent, []float64{505, 506, 506}},
		"the next boot leaves the heartbeat": {unmounted, Silent, nil},
		"the next boot is refused":           {peerLogs(kernelMessage(562, betaCloses)), Silent, nil},
		"mounted again":                      {peerLogs(kernelMessage(487, betaCloses), kernelMessage(487, betaGone), kernelMessage(491, betaJoins)), Silent, nil},
		"mounted again after its last line":  {peerLogs(kernelMessage(505, betaCloses), kernelMessage(509, betaJoins)), Silent, []float64{505}},
		"fenced twice":                       {peerLogs(fenced(395), kernelMessage(396, betaDead), kernelMessage(450, betaJoins), fenced(505), lastBeat), Silent, []float64{505, 506}},
		"o2hbmonitor is slower than o2net": {peerLogs(kernelMessage(520, betaDead), kernelMessage(570, betaJoins), testLine{571, "o2hbmonitor", logtext.NodeReset.With("beta", "sda", wrote(540))}),
			Paused, []float64{520, 571}},
	} {
		v := Verdict{Node: "beta", Cause: Silent}
		v.endLocated, v.at = true, logline.ClockTime(timeAt(500))
		v.boot = &boot{next: &boot{first: logline.ClockTime(timeAt(550))}}
		v.AddPeerLogs(c.views, "1")
		if v.Cause != c.cause || v.leftCleanly || !slices.EqualFunc(v.Evidence, c.evidence, func(e Evidence, at float64) bool {
			return e.Time == logline.ClockTime(timeAt(at)).Stamp()
		}) {
			t.Errorf("%s: %s\n%v", name, v.Summary, v.Evidence)
		}
	}
}

// TestSeenTwice: a node that cannot be asked has ended twice within minutes. The verdict is about the last end.
func TestSeenTwice(t *testing.T) {
	v, _ := ExplainFromPeers("beta", "1", peerLogs(kernelMessage(400, betaIdle), kernelMessage(430, betaGone), kernelMessage(460, betaJoins), kernelMessage(530, betaIdle)))
	if !v.EndTime().Equal(timeAt(500)) {
		t.Error(v.Summary)
	}
}

// TestLeftBefore: a node has left cleanly, come back, and died within a minute. That end was not clean.
func TestLeftBefore(t *testing.T) {
	const (
		connection = " beta kernel: o2net: Connection to node alpha (num 1) at 192.0.2.1:7777 "
		parted     = " beta kernel: o2net: No longer connected to node alpha (num 1) at 192.0.2.1:7777\n"
		left       = "Dec 25 04:30:28" + connection + "shutdown, state 8\nDec 25 04:30:28" + parted
		dead       = "Dec 25 04:31:25" + parted
	)
	for journal, inOrder := range map[string]bool{
		left: true,
		dead + "Dec 25 04:32:23 beta o2hbmonitor[7]: Node alpha was reset: it starts its heartbeat on /dev/sdb again, and had not left. It wrote the last one at 2026-12-25 04:30:20\n" +
			"Dec 25 04:32:26" + connection + "shutdown, state 8\n": false,
		left + "Dec 25 04:31:18" + connection + "has been idle for 31.47 secs.\n" + dead:                                                 false,
		left + "Dec 25 04:31:05 beta o2hbmonitor[7]: Node alpha has written no heartbeat to /dev/sdb since 2026-12-25 04:30:57\n" + dead: false,
	} {
		v, found := ExplainFromPeers("alpha", "1", []NodeLog{{Node: "beta", Now: time.Date(2026, 12, 25, 5, 0, 0, 0, time.Local), Journal: journal}})
		if !found || (v.Cause == Reboot) != inOrder {
			t.Errorf("%s%s", journal, v.Summary)
		}
	}
}

// quietJournal has its last line after 310 s, and the next boot after 4000 s.
func quietJournal() string {
	write := stamped(time.RFC3339Nano)
	return write(before) + write([]testLine{kernelMessage(4000, before[0].text), {4001, "sshd", "x"}})
}

// TestQuiet: a node that logged nothing for an hour ended when the others lost it.
func TestQuiet(t *testing.T) {
	since := func(at float64) testLine {
		return testLine{at + 21, "o2hbmonitor", "Node beta has written no heartbeat to /dev/dm-0 since " + wrote(at)}
	}
	stall := []testLine{since(1000), {1030, "o2hbmonitor", "Node beta writes its heartbeat to /dev/dm-0 again"}}
	for name, c := range map[string]struct {
		views []NodeLog
		want  string
	}{
		"heartbeat":     {peerLogs(since(3000), kernelMessage(3030, betaIdle), kernelMessage(3066, betaGone)), "ended at 2026-12-24 04:50:00"},
		"kernel alone":  {peerLogs(kernelMessage(3030, betaIdle), kernelMessage(3060, betaIdle), kernelMessage(3066, betaGone)), "ended at 2026-12-24 04:50:00"},
		"after a stall": {peerLogs(append(stall, since(3000))...), "ended at 2026-12-24 04:50:00"},
		"only a stall":  {peerLogs(stall...), "ended between 2026-12-24 04:05:10 and 2026-12-24 05:06:40"},
		"nothing seen":  {nil, "ended between"},
	} {
		v := answer(t, Machine{Name: "beta", Journal: quietJournal()})
		if v.AddPeerLogs(c.views, "1"); v.Cause != Silent || !strings.Contains(v.Summary, c.want) {
			t.Errorf("%s: %s", name, v.Summary)
		}
	}
}

// TestQuietRecords: a record long after the last line is the end of that boot, and not of another.
func TestQuietRecords(t *testing.T) {
	told := testLine{4002, "clinit", `level=warning msg="this node has reset itself at ` + timeAt(3000).Format(time.DateTime) + `: x"`}
	for name, m := range map[string]Machine{
		"pstore": {Records: []Record{{timeAt(3000), "Panic#1 Part1\n[ 3000.000000] " + logline.PanicPrefix + "x"}}},
		"reason": {Reasons: []Record{{timeAt(3000), "x"}}},
		"clinit": {Journal: stamped(time.RFC3339Nano)([]testLine{told})},
	} {
		m.Name, m.Journal = "beta", quietJournal()+m.Journal
		if all := m.Explain(); len(all) != 1 || all[0].Cause == Silent {
			t.Errorf("%s: %+v", name, all)
		}
	}
}

// TestRunning: a node with a fresh heartbeat, or one that answers, has not ended.
func TestRunning(t *testing.T) {
	for name, views := range map[string][]NodeLog{
		"silent":       peerLogs(kernelMessage(530, betaIdle)),
		"disconnected": peerLogs(kernelMessage(530, betaIdle), kernelMessage(531, betaGone)),
		"slow disk":    peerLogs(kernelMessage(469, "o2hb: receive negotiate timeout message from node 1 on region AB12 (dm-0)."), kernelMessage(530, betaIdle)),
	} {
		views[0].Now, views[0].Heartbeats = timeAt(566), []Heartbeat{{Number: 1, Device: "sda", Time: timeAt(565)}}
		if v, _ := ExplainFromPeers("beta", "1", views); !v.IsRunning() || !strings.HasPrefix(v.Summary, "beta is running") {
			t.Errorf("%s: %s", name, v.Summary)
		}
	}
	for _, last := range []string{hangs, "Oops: 0000 [#1] SMP"} {
		m := Machine{Name: "beta", Running: true, Journal: stamped(time.RFC3339Nano)([]testLine{before[0], kernelMessage(500, last), {510, "sshd", "x"}})}
		if all := m.Explain(); len(all) != 0 {
			t.Errorf("%+v", all)
		}
	}
}

// The logs in testdata are of nodes that really ended: what their journals had after the restart, what the
// other nodes have logged, and the heartbeat blocks while the node was off. No node had pstore.
var resets = map[string]struct {
	node  int
	own   Cause // from what the node has kept
	both  Cause // with what the other nodes have logged
	alone Cause // from the other nodes only; empty if they have logged nothing
}{
	"disk-lost":               {1, Disk, Disk, Disk},
	"disk-hung":               {1, Disk, Disk, Disk},
	"disk-hung-dead-time-12s": {1, Silent, Disk, Disk},
	"disk-slow":               {1, Disk, Disk, Disk},
	"net-split-of-two":        {1, Network, Network, Network},
	"net-split-of-three":      {1, Network, Network, Network},
	"witness":                 {0, Clinit, Clinit, ""},
	"clinit-onstuck":          {1, Clinit, Clinit, ""},
	"machine-paused":          {1, Silent, Paused, Paused},
	"reboot-in-order":         {1, Reboot, Reboot, Reboot},
	"panic":                   {1, Silent, Silent, Silent},
	"power-cut":               {2, Silent, Silent, Silent},
}

var lastBeat = regexp.MustCompile(`node (\d): last beat (\S+)( generation 0{16})?`)

// noted is what o2hbmonitor logs of a node. It is made from the recorded blocks, because the logs are older
// than these lines.
func noted(node int, by, blocks string) (lines string) {
	log := func(at time.Time, text string) {
		lines += fmt.Sprintf("%s %s o2hbmonitor[9]: Node node%d %s\n", at.Format(time.Stamp), by, node, text)
	}
	for _, m := range lastBeat.FindAllStringSubmatch(blocks, -1) {
		at, _ := time.ParseInLocation(time.DateTime, "2026-12-24 "+strings.Trim(m[2], ","), time.Local)
		switch {
		case m[1] != fmt.Sprint(node):
			continue
		case m[3] != "":
			log(at, "has left the heartbeat on /dev/dm-0 in order")
			continue
		case lines != "":
			log(at, "writes its heartbeat to /dev/dm-0 again")
		}
		log(at.Add(21*time.Second), "has written no heartbeat to /dev/dm-0 since "+at.Format(time.DateTime))
	}
	return lines
}

// TestSaved: ten of these twelve ends have a cause without pstore, and none has a false one. A panic and a
// power cut look the same.
func TestSaved(t *testing.T) {
	for file, c := range resets {
		raw, err := os.ReadFile(filepath.Join("testdata", file+".log"))
		if err != nil {
			t.Fatal(err)
		}
		sections := map[string]string{}
		for _, section := range strings.Split(string(raw), "== ")[1:] {
			title, text, _ := strings.Cut(section, "\n")
			sections[title] = text
		}
		now := time.Date(2026, 12, 24, 5, 0, 0, 0, time.Local)
		name := fmt.Sprint("node", c.node)
		var views []NodeLog
		for i := range 3 {
			if other := fmt.Sprint("node", i); i != c.node && sections[other] != "" {
				views = append(views, NodeLog{Node: other, Now: now, Journal: sections[other] + noted(c.node, other, sections["heartbeat blocks"]) + "Dec 24 04:59:59 " + other + " sshd[7]: x\n"})
			}
		}
		v := answer(t, Machine{Name: name, Now: now, Journal: sections[name] + "-- Boot 0 --\n" + sections[name+" after its return"]})
		if v.Cause != c.own {
			t.Errorf("%s, the node itself: %s", file, v.Summary)
		}
		if file == "disk-lost" && !strings.Contains(v.Summary, "had returned errors for at least ") {
			t.Errorf("%s: %s", file, v.Summary)
		}
		if v.AddPeerLogs(views, fmt.Sprint(c.node)); v.Cause != c.both {
			t.Errorf("%s, with the others: %s", file, v.Summary)
		}
		if v.Cause == Paused && !strings.Contains(v.Summary, "paused for about 78 s") {
			t.Errorf("%s: %s", file, v.Summary)
		}
		if v, found := ExplainFromPeers(name, fmt.Sprint(c.node), views); found != (c.alone != "") || found && v.Cause != c.alone {
			t.Errorf("%s, only the others: %s", file, v.Summary)
		}
	}
}
