// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

// View is what another node has logged at the time when a node ended.
type View struct {
	Node    string    `json:"node"` // that has logged it
	Now     time.Time `json:"now"`
	Journal string    `json:"journal"`
	Beats   []Beat    `json:"beats,omitempty"`
	Gaps    []string  `json:"gaps,omitempty"` // what Journal lacks, and why
	// The timeouts of the cluster, if it is online there.
	IdleMS int64 `json:"idle_ms,omitempty"` // a silent connection is given up after it
	DeadMS int64 `json:"dead_ms,omitempty"` // a node without a heartbeat is dead after it
}

// Beat is the last heartbeat of a node on a disk. The disk keeps it until the node writes again.
type Beat struct {
	Number int       `json:"number"` // of the node
	Device string    `json:"device"`
	Time   time.Time `json:"time"`
	Left   bool      `json:"left,omitempty"` // the node has left in order
	// Fenced is set if another node has ended the heartbeat.
	Fenced *fence.Event `json:"fenced,omitempty"`
}

// When returns the time of the end, which is zero if only the uptime is known.
func (v *Verdict) When() time.Time { return v.at.clock }

// Compare adds what other nodes saw to a verdict on a node, whose number they use in their messages. It
// explains an end only if the node itself has not kept the reason.
func (v *Verdict) Compare(views []View, number string) {
	v.Locate(views, number)
	var s sight
	for _, view := range views {
		s.use(view)
		v.Evidence = append(v.Evidence, s.addBeats(view, v, number)...)
		for _, l := range s.aboutEnd(view.lines(), v, number) {
			after := l.at.clock.Sub(v.at.clock)
			if after < -lead || after > 2*lead || !s.add(l, v.Node, number) {
				continue
			}
			if !(s.silent.IsZero() && s.outvoted.IsZero()) && !slices.Contains(s.to, view.Node) {
				s.to = append(s.to, view.Node)
			}
			_, text := cutSource(l.text)
			text = strings.TrimPrefix(text, fenceService+": ") // a fence is logged to syslog and to the kernel's log
			e := Evidence{l.at.stamp(), text, "log of " + view.Node}
			if !slices.ContainsFunc(v.Evidence, func(old Evidence) bool { return old.From == e.From && alike(old.Text, e.Text) }) {
				v.Evidence = append(v.Evidence, e)
			}
		}
	}
	slices.SortStableFunc(v.Evidence, func(a, b Evidence) int { return strings.Compare(a.Time, b.Time) })
	v.compared = len(views) > 0
	if v.Fenced == nil && s.fenced != nil && v.canBeFencedAt(s.fenced.Time) {
		v.setFenced(*s.fenced)
	}
	if v.Fenced != nil {
		s.left = false // to the kernel and to older programs, a fence looks like a clean stop
	}
	if v.away && v.Fenced == nil && beatsNow(views, number) && s.dead.IsZero() && s.outvoted.IsZero() && !s.back && !s.left {
		v.runs, v.Open = true, true
	} else {
		v.conclude(s)
	}
	v.describe()
}

func (view View) lines() []line {
	lines, _ := readLines(view.Journal)
	for i := range lines {
		lines[i].at.date(view.Now)
	}
	return lines
}

// aboutEnd drops the lines about an earlier end of the node, a stall that it survived, and its next boot.
func (s *sight) aboutEnd(lines []line, v *Verdict, number string) (kept []line) {
	var rejoined time.Time
	for _, l := range lines {
		e, _ := eventOf(l)
		age, joins := v.at.clock.Sub(l.at.clock), e.kind == connected && e.node == v.Node
		rebooted := l.program == "o2hbmonitor" && logtext.NodeReset.About(l.text, v.Node, number)
		// A paused node also writes again, just before its kernel resets it.
		survived := l.program == "o2hbmonitor" && logtext.NodeResumed.About(l.text, v.Node, number) && age >= s.late
		switch {
		case survived, (joins || rebooted) && age >= 0:
			kept = nil
		case joins && l.at.clock.After(v.nextBoot(runningAge)): // a node can also connect in the seconds that its own log has lost
			rejoined = cmp.Or(rejoined, l.at.clock)
		case e.kind == closed && l.at.clock.After(v.nextBoot(lost)): // a refused connection, which is not logged as connected
		case rejoined.IsZero(), rebooted && l.at.clock.Sub(rejoined) < s.late: // o2hbmonitor can be slower than o2net
			kept = append(kept, l)
		}
	}
	return kept
}

// nextBoot returns when the node started again. If that is unknown, it assumes a downtime.
func (v *Verdict) nextBoot(downtime time.Duration) time.Time {
	if v.boot != nil && v.boot.next != nil && v.boot.next.first.clock.After(v.at.clock) {
		return v.boot.next.first.clock
	}
	return v.at.clock.Add(downtime)
}

// runningAge is the age up to which a heartbeat is from a node that runs now, and so from its next boot.
const runningAge = 6 * time.Second

// addBeats notes the last heartbeat of a node, unless it is of another time.
func (s *sight) addBeats(view View, v *Verdict, number string) (found []Evidence) {
	end := v.at.clock
	for _, b := range view.Beats {
		running := !b.Left && b.Fenced == nil && view.Now.Sub(b.Time).Abs() < runningAge && b.Time.Sub(end) > runningAge
		if strconv.Itoa(b.Number) != number || b.Time.Sub(end).Abs() > lead || b.Time.After(v.nextBoot(lead)) || running {
			continue
		}
		if b.Fenced != nil {
			s.fenced = b.Fenced
		}
		text := "last heartbeat on " + b.Device
		if b.Left {
			s.left, text = true, "has left the heartbeat on "+b.Device
		} else if b.Time.After(s.beat) {
			s.beat = b.Time
		}
		found = append(found, Evidence{moment{clock: b.Time, uptime: -1}.stamp(), text, "heartbeat block, read by " + view.Node})
	}
	return found
}

// alike reports whether two messages say the same, as warnings do that are repeated.
func alike(a, b string) bool { return withoutAge(a) == withoutAge(b) }

// withoutAge cuts the time off "Last ping 30020 msecs ago on /dev/dm-0", and the domain off "o2dlm has evicted
// node 1 from domain clinit".
func withoutAge(text string) string {
	text, _, _ = strings.Cut(text, " from domain ")
	if values := logtext.LastPing.Parse(text); values != nil {
		return logtext.LastPing.With("", values[1], values[2])
	}
	return text
}

// conclude explains an end of which the node itself knows nothing certain.
func (v *Verdict) conclude(s sight) {
	if v.Cause == Network && len(v.nodes) == 0 {
		v.nodes = s.to
	}
	// The kernel of a node that runs would have reset it before the others give it up.
	if !v.away && v.at.clock.After(s.heard) {
		s.heard = v.at.clock
	}
	paused := !s.beat.IsZero() && !s.dead.IsZero() && s.beat.After(s.dead.Add(time.Second))
	switch {
	case v.dead != "" || v.refused:
		if paused && v.Cause == Fence && !v.panicked {
			v.Cause, v.seconds = Paused, s.pause
		}
	case v.Cause == Disk && v.unclear && paused:
		v.Cause = Paused
	case v.Cause == Disk && v.unclear && s.hung:
		v.unclear = false
	case v.Cause == Fence && s.hung:
		v.Cause = Disk
	case v.Cause == Fence && !s.outvoted.IsZero():
		v.Cause, v.nodes = Network, s.to
	case v.Certain, v.Cause == Oops, v.Cause == External:
	case paused:
		v.Cause, v.seconds = Paused, s.pause
	case s.hung:
		v.Cause = Disk
	case !s.outvoted.IsZero():
		v.Cause, v.nodes = Network, s.to
	case v.Cause == Silent && s.left && v.away:
		v.Cause = Reboot // or it went offline and still runs
	case v.Cause == Silent && s.left:
		v.left = true
	case v.Cause == Silent && !s.beat.IsZero() && s.heard.Sub(s.beat) >= s.late:
		v.Cause = Disk // it ran on without a heartbeat
	case v.Cause == Silent && !s.beat.IsZero() && !s.silent.IsZero():
		v.fine = true
	}
}

// Seen is the verdict on a node that cannot be asked, from what the others have logged last about it.
func Seen(node, number string, views []View) (v Verdict, found bool) {
	v = Verdict{Node: node, Cause: Silent, Evidence: []Evidence{}, facts: facts{at: never, boot: &boot{}, away: true}}
	for _, view := range views {
		var s sight
		s.use(view)
		for _, l := range view.lines() {
			e, _ := eventOf(l)
			s.rejoined = s.rejoined || e.kind == connected && e.node == node
			now, endsAgain := s, s.rejoined && (e.kind == idle || e.kind == parted)
			if before := l.at.clock.Add(-2 * lead); endsAgain || s.gone.Before(before) && s.silent.Before(before) {
				now = sight{idle: s.idle, late: s.late} // s is of an older end
			}
			if l.program != fenceService && now.add(l, node, number) && !logtext.NodeReset.About(l.text, node, number) { // that end can be hours ago
				s = now
			}
		}
		end := s.gone // it was connected until then
		if !s.outvoted.IsZero() {
			end = s.outvoted
		} else if !s.silent.IsZero() {
			end = s.heard
		}
		if end.After(v.at.clock) {
			v.at.clock, found = end, true
		}
	}
	for _, view := range views {
		for _, b := range view.Beats {
			if b.Fenced != nil && strconv.Itoa(b.Number) == number && !beatsNow(views, number) && v.at.clock.Sub(b.Fenced.Time) < lead {
				v.at.clock, found = b.Time, true
			}
		}
	}
	v.Time = v.at.String()
	v.Compare(views, number)
	return v, found
}

// sight is what the other nodes saw of an end.
type sight struct {
	back     bool          // it has booted since, and had not left
	rejoined bool          // it has connected since
	beat     time.Time     // the last heartbeat on the disk
	pause    time.Duration // before that one, if it was long
	heard    time.Time     // when the node was certainly alive, because its connection was
	gone     time.Time     // when the connection to it ended
	dead     time.Time     // when they gave it up, because it had written no heartbeat
	silent   time.Time     // when it had not answered on the network for half a minute
	to       []string      // the nodes that it did not answer
	hung     bool          // the node told them that its disk did not answer
	outvoted time.Time     // when they decided to stay while the node was alive
	left     bool          // in order
	fenced   *fence.Event

	idle time.Duration // after which a node gives up a silent connection
	late time.Duration // for how long a node that lives can be without a heartbeat by chance
}

// use takes the timeouts of the node whose log follows.
func (s *sight) use(view View) {
	s.idle, s.late = defaultIdle, defaultDead/3
	if view.IdleMS > 0 && view.DeadMS > 0 {
		s.idle, s.late = time.Duration(view.IdleMS)*time.Millisecond, max(5*time.Second, time.Duration(view.DeadMS)*time.Millisecond/3)
	}
}

// add notes a line about a node, and reports whether it is one.
func (s *sight) add(l line, node, number string) bool {
	e, _ := eventOf(l)
	switch {
	case e.kind == fencedOther && (e.node == node || e.node == number):
		s.fenced = cmp.Or(s.fenced, e.fence)
	case l.program == "o2hbmonitor":
		return s.addMonitored(l, node, number)
	case l.program == fenceService:
		return l.isAboutFence(node, number) // evidence only: a node without power is fenced too
	case l.program != "":
		return false
	case e.kind == connected && e.node == node:
		s.left = false
		return false // no evidence of an end
	case e.kind == idle && e.node == node:
		s.left = false // it has come back since
		if s.silent.IsZero() {
			s.silent, s.heard = l.at.clock, l.at.clock.Add(-e.after)
		}
	case e.kind == parted && e.node == node:
		if s.gone = l.at.clock; s.silent.IsZero() {
			s.heard = s.gone.Add(-s.idle)
		}
	case e.kind == kept && s.dead.IsZero() && (!s.silent.IsZero() || !s.gone.IsZero()):
		s.outvoted = l.at.clock
	case strings.HasPrefix(l.text, "o2cb: o2dlm has evicted node "+number+" "):
		s.dead = l.at.clock
	case strings.HasPrefix(l.text, "o2hb: all nodes hb write hung"):
		s.hung = false // the kernel spares them
	case strings.HasPrefix(l.text, "o2hb: receive negotiate timeout message from node "+number+" "):
		s.hung = true
	case e.kind == closed && e.node == node:
		s.left = !s.back // after its boot, its first connection can end like this too
	default:
		return false
	}
	return true
}

// addMonitored notes a line of o2hbmonitor, and reports whether it is about the node. That program calls a node by
// its name or by its number.
func (s *sight) addMonitored(l line, node, number string) bool {
	switch {
	case logtext.NodeLeft.About(l.text, node, number):
		s.left = true
	case logtext.NodeSilent.About(l.text, node, number):
		s.left = false // it has come back since
	case logtext.NodeReset.About(l.text, node, number):
		s.left, s.back = false, true
	case logtext.NodeResumed.About(l.text, node, number):
		if !s.beat.IsZero() {
			s.pause = l.at.clock.Sub(s.beat)
		}
		s.beat = l.at.clock
	case !logtext.NodeFenced.About(l.text, node, number):
		return false
	}
	if at, err := time.Parse(time.DateTime, l.text[max(0, len(l.text)-len(time.DateTime)):]); err == nil {
		// The time zone is that of the other node. The line follows soon.
		const zone = 15 * time.Minute // zones differ by a multiple of this
		s.beat = l.at.clock.Add(-((l.at.clock.Sub(at)%zone + zone) % zone).Truncate(time.Second))
	}
	return true
}
