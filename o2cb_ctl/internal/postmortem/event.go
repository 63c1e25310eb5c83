// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/catalog"
)

// kind is what a message means for the question why a node ended.
type kind int

const (
	other kind = iota
	// The start of a boot, and what one of them says about the boot before.
	booted
	saved    // pstore: how the kernel calls the end whose log follows
	dumping  // this boot only writes a kernel dump
	recalled // clinit: why it has reset this node before
	// The end of a boot.
	fenced    // by O2CB
	panicked  // a panic of the kernel
	restarted // by reboot(2)
	turnedOff // by reboot(2)
	triggered // by sysrq
	// What leads to an end.
	timedOut    // the heartbeat of a disk, for good
	outvoted    // the kernel has decided that the other nodes stay
	asked       // a program of this project resets this node
	oopsed      // a fault in the kernel
	stopping    // the machine is shut down in order
	hung        // half of the time of timedOut is over
	failedWrite // the disk answers with an error
	conflict    // a reserved disk refuses a request
	late        // o2hbmonitor: the heartbeat is late
	limit       // o2hbmonitor: how late it may be
	beating     // the disk answers again, or the kernel does not insist
	idle        // a node does not answer on the network
	connected   // it does
	closed      // it has closed the connection
	parted      // it is dead, or has left
	kept        // the kernel has decided that this node stays
	announced   // something other than O2CB is about to end this node
	crashed     // by sysrq
	pointer     // the function in which the kernel has failed, or warns
	// Trouble that a node can survive.
	diskError // of any disk
	damaged   // a volume
	mountFailed
	mounted
	evicted     // another node is dead
	replaying   // its journal
	peerHung    // its disk does not answer
	shot        // Pacemaker has fenced a node
	fencedOther // O2CB has fenced a node
	wasFenced   // this node has found the note of a fence in its heartbeat block
	troubled    // any other
)

// event is a message that matters.
type event struct {
	kind kind
	at   moment
	text string // the kernel's own words, without where in its source they are
	from string // where they were kept, if not in the log

	device string        // timedOut, hung, late
	region string        // hung: the UUID of the volume
	after  time.Duration // timedOut, hung, late, limit, idle
	node   string        // idle, connected, closed, parted: the other node's name
	number string        // and its number
	detail string        // panicked, asked, recalled, oopsed, outvoted, saved: the reason
	told   time.Time     // recalled: when that was, without a time zone

	entry catalog.Entry // troubled, mountFailed: what it means, if that is known
	by    *resetter     // announced
	fence *fence.Event  // fencedOther, wasFenced
}

// eventOf reads a line. Only the kernel's own lines have the kernel's meanings: other programs may
// quote them.
func eventOf(l line) (event, bool) {
	e := event{at: l.at}
	if e.readPowerOff(l); e.kind != other {
		return e, true
	}
	switch l.program {
	case "":
		var function string
		l.text = withSource(cutTag(l.text))
		function, e.text = cutSource(l.text)
		if strings.HasPrefix(function, "o2hb_") && (strings.HasPrefix(e.text, "IO Error ") || e.text == "status = -5") {
			e.kind, e.text = failedWrite, function+": "+e.text // which says nothing by itself
		} else {
			e.readKernel()
		}
		if e.kind == other && function == "o2hb_write_timeout" && strings.Contains(strings.ToLower(e.text), "write timeout") {
			e.kind = timedOut // retyped from a screen
		}
		if e.kind == other {
			e.readTrouble(function, l.text)
		}
	case "o2cb", "clinit":
		e.text = l.text
		e.readOwn()
	case "o2hbmonitor":
		e.text = l.text
		e.readMonitor()
	case "systemd-shutdown", "systemd-shutdow":
		e.kind, e.text = stopping, l.text
	case "systemd-journald", "systemd-journal":
		if l.text == "Journal stopped" {
			e.kind, e.text = stopping, l.text
		}
	case "rsyslogd":
		if strings.Contains(l.text, "exiting on signal 15") {
			e.kind, e.text = stopping, l.text
		}
	case "init", "shutdown":
		if strings.HasPrefix(l.text, "Switching to runlevel: 6") || strings.HasPrefix(l.text, "Switching to runlevel: 0") || strings.HasPrefix(l.text, "shutting down for system") {
			e.kind, e.text = stopping, l.text
		}
	}
	if e.kind == other {
		e.readResetter(l)
	}
	return e, e.kind != other
}

// cutSource takes "(kworker/0:1,12,0):o2hb_write_timeout:307 ERROR: " from the start of a message of OCFS2.
func cutSource(text string) (function, message string) {
	if !strings.HasPrefix(text, "(") {
		return "", text
	}
	_, rest, found := strings.Cut(text, "):")
	source, message, more := strings.Cut(rest, " ")
	if !found || !more {
		return "", text
	}
	function, _, _ = strings.Cut(source, ":")
	return function, strings.TrimPrefix(message, "ERROR: ")
}

// witnessReset is logtext.HasReset in the words of the first release.
const witnessReset logtext.Sentence = "the witness has reset this node at %s: %s"

// readOwn reads what the programs of this project say. clinit logs in the form of logfmt.
func (e *event) readOwn() {
	if values := logtext.Resets.Parse(e.text); values != nil {
		e.kind, e.detail = asked, values[0]
		return
	}
	_, message, _ := strings.Cut(e.text, ` msg="`)
	for _, s := range []logtext.Sentence{logtext.HasReset, witnessReset} {
		if values := s.Parse(message); values != nil {
			e.kind, e.detail = recalled, strings.TrimSuffix(values[1], `"`)
			e.told, _ = time.Parse(time.DateTime, values[0])
		}
	}
}

// readMonitor reads what o2hbmonitor says about this node.
func (e *event) readMonitor() {
	if logtext.PingIsBack.About(e.text) {
		e.kind = beating
	} else if values := logtext.MayReset.Parse(e.text); values != nil {
		e.kind = limit
		e.after, _ = time.ParseDuration(values[0] + "s")
	} else if values := logtext.LastPing.Parse(e.text); values != nil {
		e.kind, e.after, e.device, e.region = late, milliseconds(values[0]), values[1], values[2]
	}
}

func milliseconds(number string) time.Duration {
	n, _ := strconv.ParseInt(number, 10, 32)
	return time.Duration(n) * time.Millisecond
}
