// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/catalog"
)

// subject is what a log shows instead of an end of its own node.
type subject struct {
	at      moment
	summary string
	fix     string
	grave   bool // it answers the question better than a clean shutdown does
}

// find decides what a log without an end is about: a fault of the kernel, another node that died, a
// mount that failed, other trouble, or nothing.
func (b *boot) find() *subject {
	name := cmp.Or(b.host, "This node")
	noEnd := ". The log shows no reset" + of(b.host)
	if oops, function := b.lastOops(); oops != nil {
		trouble := b.troubleBeforeOops(oops)
		summary := name + " had a kernel fault" + in(function) + when(oops.at) + ", and ran on" + beforeThat(trouble) + noEnd
		return &subject{oops.at, summary, "Reboot the node soon. " + oopsFix(trouble), true}
	}
	remounted := false
	for i, e := range slices.Backward(b.events) {
		switch {
		case e.kind == mounted:
			remounted = true
		case e.kind == damaged:
			f := &subject{e.at, name + " found damage on an OCFS2 volume" + when(e.at) + noEnd, checkDamage, true}
			if latest(b.events[:i], e.at, lead, diskError, failedWrite) != nil {
				f.summary, f.fix = name+" had disk errors, and then found damage on an OCFS2 volume"+when(e.at)+noEnd, checkDisk+" "+checkDamage
			}
			return f
		case !remounted && (e.kind == mountFailed || e.entry.Kind == catalog.Mount && e.kind == troubled):
			return b.failedMount(i, noEnd)
		case e.kind == shot && e.node == b.host:
			return &subject{e.at, "Pacemaker reports that it fenced " + name + when(e.at), checkPacemaker, true}
		case e.kind == shot:
			return &subject{e.at, b.saw(e.at) + "Pacemaker fence " + e.node + when(e.at), checkPacemaker, true}
		case e.kind == fencedOther:
			return b.sawFence(e)
		case e.kind == evicted, e.kind == replaying && !remounted && b.wasConnected(i):
			return b.stayed(i)
		}
	}
	e := b.worst(b.last, 0)
	if e == nil {
		return nil
	}
	entry := e.meaning()
	if entry.Meaning == "" {
		return &subject{e.at, name + " logged errors" + when(e.at) + " whose cause is not known" + noEnd, "Read the lines around them, and the logs of the other nodes. On a running node, type o2cb_ctl doctor.", false}
	}
	return &subject{e.at, name + " logged trouble" + when(e.at) + ". " + sentence(entry.Meaning) + noEnd, advice(entry), false}
}

// wasConnected reports whether the node of a recovery was seen to go. A mount also replays old journals.
func (b *boot) wasConnected(recovery int) bool {
	return slices.ContainsFunc(b.events[:recovery], func(e event) bool { return e.kind == parted && e.number == b.events[recovery].number })
}

// worst returns the message that best explains the last trouble before a moment. A limit of 0 means no limit.
func (b *boot) worst(end moment, limit time.Duration) *event {
	var best, last *event
	healed, beats := map[string]bool{}, false
	for i, e := range slices.Backward(b.events) {
		if passed, known := end.since(e.at); known && passed < 0 {
			continue
		} else if known && limit > 0 && passed > limit {
			break
		}
		healed[e.node] = healed[e.node] || e.kind == connected
		beats = beats || e.kind == beating
		if e.weight() == 0 || e.kind == idle && healed[e.node] || beats && (e.kind == hung || e.kind == late) {
			continue
		}
		last = cmp.Or(last, &b.events[i])
		if passed, known := last.at.since(e.at); known && passed > lead {
			break
		}
		if best == nil || e.weight() >= best.weight() { // the first error causes the others
			best = &b.events[i]
		}
	}
	return best
}

// weight ranks messages of trouble: a cause outweighs its effects.
func (e *event) weight() int {
	entry := e.meaning()
	switch {
	case e.kind == troubled && (entry.Meaning == "" || strings.Contains(e.text, "status = ")), e.kind == mountFailed && strings.Contains(e.text, "status = "):
		return 1
	case entry.Meaning == "":
		return 0
	case e.kind == diskError, e.kind == failedWrite, entry.Kind == catalog.Config:
		return 4
	case entry.Kind == catalog.Resource, entry.Kind == catalog.Peer, strings.HasSuffix(e.text, "Applying ECC."): // the correction can fail
		return 2
	}
	return 3
}

func (b *boot) failedMount(i int, noEnd string) *subject {
	e := b.events[i]
	f := &subject{e.at, "A mount failed", "Type o2cb_ctl doctor on this node.", true}
	if b.host != "" {
		f.summary += " on " + b.host
	}
	f.summary += when(e.at)
	if cause := b.worst(e.at, lead); cause != nil && cause.weight() > 1 {
		f.summary, f.fix = f.summary+". "+sentence(cause.meaning().Meaning), advice(cause.meaning())
	} else {
		f.summary += ", for a reason that is not known"
	}
	f.summary += noEnd
	return f
}

// stayed describes the death of other nodes, which the event at i reports last.
func (b *boot) stayed(i int) *subject {
	death := b.events[i]
	var names []string
	var recent []event
	for _, e := range b.events[:i+1] {
		if passed, known := death.at.since(e.at); !known || passed <= 2*lead {
			recent = append(recent, e)
		}
	}
	at := death.at
	for _, e := range recent {
		if name := nameOf(e.number, b.events); (e.kind == evicted || e.kind == death.kind) && !slices.Contains(names, name) {
			if names = append(names, name); len(names) == 1 {
				at = e.at
			}
		}
	}
	dead := strings.Join(names, " and ")
	f := &subject{at: at, grave: true, summary: b.saw(death.at) + dead + " die" + when(at),
		fix: "Type o2cb_ctl why on " + dead + ", or pass the output of its console to o2cb_ctl why --log."}
	silent := slices.ContainsFunc(recent, func(e event) bool { return e.kind == idle && e.number == death.number })
	switch fenced := b.fenceOf(names, death.at); {
	case fenced != nil && len(names) == 1:
		f = b.sawFence(*fenced)
	case fenced != nil:
		f.summary += ". " + b.sawFence(*fenced).summary
	case slices.ContainsFunc(recent, func(e event) bool { return e.kind == peerHung && e.number == death.number }):
		f.summary += ". That node had reported that its heartbeat disk did not answer"
	case silent && len(names) > 1:
		f.summary += ". They had stopped answering on the network. This log does not show whether the nodes or the network failed first"
	case silent:
		f.summary += ". It had stopped answering on the network. This log does not show whether the node or the network failed first"
	default:
		f.summary += ". This log does not show why"
	}
	if e := b.troubleAfter(i, recent); e != nil {
		f.summary += ". Then this node had trouble too. " + sentence(e.meaning().Meaning)
		f.fix += " " + advice(e.meaning())
	}
	return f
}

// saw begins a sentence about the death of another node. This node can follow it within minutes, so only
// a log that continues beyond that shows that it stayed up.
func (b *boot) saw(death moment) string {
	name := cmp.Or(b.host, "This node")
	if passed, known := b.last.since(death); known && passed > longAgo {
		return name + " stayed up, and saw "
	}
	return name + " saw "
}

// troubleAfter returns the first trouble soon after the death at i that is not a usual effect of it.
func (b *boot) troubleAfter(i int, recent []event) *event {
	for j, e := range b.events[i+1:] {
		if passed, known := e.at.since(b.events[i].at); known && passed > lead {
			break
		}
		if e.weight() < 2 || e.entry.Kind == catalog.Peer {
			continue
		}
		number := cmp.Or(e.number, wordAfter(e.text, " node "))
		dead := slices.ContainsFunc(recent, func(d event) bool { return (d.kind == evicted || d.kind == replaying) && d.number == number })
		healed := e.kind == idle && slices.ContainsFunc(b.events[i+1+j:], func(c event) bool { return c.kind == connected && c.node == e.node })
		if !healed && (e.meaning().Kind != catalog.Network || isNumber(number) && !dead) {
			return &b.events[i+1+j]
		}
	}
	return nil
}

// sentence returns a text with a capital letter and without a full stop.
func sentence(text string) string {
	if text == "" || startsWithAny(text, "o2", "fsck", "mount.") {
		return strings.TrimSuffix(text, ".")
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".")
}

func advice(entry catalog.Entry) string {
	return sentence(cmp.Or(entry.Fix, "Type o2cb_ctl doctor")) + "."
}

// when returns " at TIME", or what else is known of a moment.
func when(m moment) string {
	switch {
	case !m.clock.IsZero():
		return " at " + m.String()
	case m.known():
		return " " + m.String()
	}
	return ""
}
