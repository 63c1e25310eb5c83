// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file builds the timeline of "o2cb_ctl history" from the logs of all nodes. It selects the lines about the
// cluster, rewords routine ones, merges repeats, and removes text that may contain passwords.

// Happening is something that happened to a cluster, as one of its nodes has logged it.
type Happening struct {
	Time  time.Time `json:"time"`
	Node  string    `json:"node"`            // that has logged it
	Text  string    `json:"text"`            // in the words of the log, unless it is a routine event
	Times int       `json:"times,omitempty"` // how often, if more than once in two minutes

	last time.Time // the time of the last repeat
}

// Timeline merges the logs of all nodes into one list, the oldest event first. It keeps only the lines about nodes,
// disks, the network, groups, and changes of the cluster. A repeated line is counted in its first event.
func Timeline(logs []NodeLog) []Happening {
	all := []Happening{}
	for _, log := range logs {
		var own []Happening
		for _, l := range log.lines() {
			text := reword(historyText(l))
			if text == "" || l.At.Clock.IsZero() {
				continue
			}
			// A fence is logged to syslog and to the kernel's log. Keep only one copy.
			if (fenceService + ": " + logtext.Fenced).Matches(text) &&
				slices.ContainsFunc(own, func(h Happening) bool {
					return h.Text == text && l.At.Clock.Sub(h.last).Abs() < 5*time.Second
				}) {
				continue
			}
			// Two or three warnings often alternate, so a repeat can be any of the last four events.
			recent := own[max(0, len(own)-4):]
			if changesState(text) { // a merge across other events would leave the wrong state as the last one
				recent = own[max(0, len(own)-1):]
			}
			isRepeat := func(h Happening) bool {
				return sameMessage(h.Text, text) && l.At.Clock.Sub(h.last) < causeWindow
			}
			if i := slices.IndexFunc(recent, isRepeat); i >= 0 {
				recent[i].last = l.At.Clock
				if text != shutdownText {
					recent[i].Times = max(recent[i].Times, 1) + 1
				}
				continue
			}
			own = append(own, Happening{Time: l.At.Clock, Node: log.Node, Text: text, last: l.At.Clock})
		}
		all = append(all, own...)
	}
	slices.SortStableFunc(all, func(a, b Happening) int { return a.Time.Compare(b.Time) })
	return all
}

// changesState reports whether an event is a step in the life of a machine, a connection or a group.
func changesState(text string) bool {
	return startsWithAny(text, bootText, "clinit: group ", takesText,
		"o2net: Connected to ", "o2net: Accepted ", "o2net: No longer ")
}

// InHistory reports whether a line of a log belongs in a [Timeline].
func InHistory(text string) bool { return historyText(parseLine(text)) != "" }

// LoggedAt returns the time of a line of a log, or zero if it has none. now supplies a missing year.
func LoggedAt(text string, now time.Time) time.Time {
	l := parseLine(text)
	l.At.AddYear(now)
	return l.At.Clock
}

// driverPrefixes begin the kernel messages that belong in the history although they do not end a node.
var driverPrefixes = []string{"o2net: ", "o2hb: ", "o2quo: ", "o2dlm: ",
	"o2cb: ", "ocfs2: ", "OCFS2: ", "ocfs2_dlm: ", "Linux version ",
	"On-disk corruption discovered"}

// functionPrefixes begin the names of the kernel functions that log for OCFS2.
var functionPrefixes = []string{"o2", "ocfs2_", "dlm_", "dlmfs_", "dlmlock", "dlmunlock", "dlmconvert", "user_dlm_"}

// historyText returns the text of a line for the history, or "" if the line does not belong there.
func historyText(l logline.Line) string {
	e, relevant := classify(l)
	function, message := logline.CutSource(l.Text)
	if e.kind == peerFenced { // the same text, whether the kernel's log has it or syslog
		return fenceService + ": " + e.text
	}
	switch l.Program {
	case "": // the kernel
		if relevant && e.kind != pstoreHeader && e.kind != kdumpBoot {
			return Redact(e.text) // the reason for a reset can quote a stop line
		}
		if startsWithAny(message, driverPrefixes...) {
			return message
		}
		if startsWithAny(strings.TrimLeft(function, "_"), functionPrefixes...) {
			return function + ": " + message
		}
	case "clinit":
		if message := clinitMessage(l.Text); message != "" {
			return "clinit: " + message
		}
	case "clnbd":
		return "clnbd: " + logfmtMessage(l.Text)
	case fenceService:
		return fenceService + ": " + l.Text
	case "o2cb":
		return Redact(l.Text)
	case "o2cb_ctl":
		if logtext.Changed.Matches(l.Text) {
			return l.Text
		}
	case "o2hbmonitor":
		if l.Text != "Starting" {
			return l.Text
		}
	case "systemd-shutdown", "systemd-shutdow", "init", "shutdown": // log daemons also stop when they are restarted
		if relevant {
			return shutdownText
		}
	}
	return ""
}

// logfmtMessage returns the message of a line like level=info msg="the server is back" disk=data.
func logfmtMessage(text string) string {
	_, after, found := strings.Cut(text, " msg=")
	if !found {
		return text
	}
	message, rest, _ := strings.Cut(after, " ")
	if quoted, err := strconv.QuotedPrefix(after); err == nil {
		rest = strings.TrimPrefix(after[len(quoted):], " ")
		message, _ = strconv.Unquote(quoted) // it is quoted
	}
	if disk, is := strings.CutPrefix(rest, "disk="); is {
		return "disk " + disk + ": " + message
	}
	return message
}

// Parts of reworded events.
const (
	bootText    = "the machine starts"
	takesText   = "clinit: this node takes group "
	stoppedText = " is stopped"
)

// shutdownText stands for all messages of one shutdown.
const shutdownText = "the machine shuts down"

type rewording struct {
	pattern *regexp.Regexp
	text    string
}

// rewordings put routine events into an administrator's words. This happens when a log is read, so that it also
// covers older logs and nodes. Errors keep their wording, because people search for it. An empty text drops the event.
var rewordings = sync.OnceValue(func() []rewording {
	return []rewording{
		{regexp.MustCompile(`^Linux version (\S+).*`), bootText + ", with Linux $1"},
		{regexp.MustCompile(`^root changed the cluster with "o2cb_ctl service start[^"]*": create cluster ([^;]+).*`),
			"the o2cb service has brought cluster $1 online"},
		{regexp.MustCompile(`^root changed the cluster with "o2cb_ctl service stop": .*`), "the o2cb service has taken the cluster offline"},
		{regexp.MustCompile(`^(.+) changed the cluster with (".*"): create cluster ([^;]+).*`), "$1 brought cluster $3 online with $2"},
		{regexp.MustCompile(`^(.+) changed the cluster with ("o2cb_ctl (?:service (?:stop|(?:force-)?offline|unload)|offline|unload)\b.*"): .*`),
			"$1 took the cluster offline with $2"},
		{regexp.MustCompile(`^(.+) changed the cluster with ("o2cb_ctl service (?:restart|force-reload)\b.*"): .*`),
			"$1 restarted the cluster with $2"},
		{regexp.MustCompile(`^(clinit: group \S+): run DONE$`), "$1 is running"},
		{regexp.MustCompile(`^(clinit: group \S+): stop DONE$`), "$1" + stoppedText},
		{regexp.MustCompile(`^(clinit: group \S+): (\S+) DONE$`), "$1 has reached level $2"},
		{regexp.MustCompile(`^clinit: group (\S+) is this node's$`), takesText + "$1"},
		{regexp.MustCompile(`^(Node \S+ has left the heartbeat on \S+) in order$`), "$1 cleanly"},
		// Modules are loaded, and commands such as status ask the other nodes through a lock domain.
		{regexp.MustCompile(`^ocfs2: (?:Registered|Unregistered) cluster interface .*`), ""},
		{regexp.MustCompile(`^o2dlm: (?:Joining|Leaving|Node \d+ (?:joins|leaves)) domain o2cb-peers(?: .*)?$`), ""},
	}
})

// reword returns the text for the history.
func reword(message string) string {
	for _, r := range rewordings() {
		if r.pattern.MatchString(message) {
			return r.pattern.ReplaceAllString(message, r.text)
		}
	}
	return message
}

// Omitted replaces text that may contain a password.
const Omitted = "(omitted)"

var (
	// cltabFinding matches a message that quotes a line of a file: "/etc/cltab:3:1: error: TEXT [code]".
	cltabFinding = lazy.Regexp(`(?s)^(.*?:\d+:\d+: (?:error|warning)): .*?(?: \[([a-z-]+)\])?$`)

	// misspeltSetting matches the quoted word in the reason why a group with a misspelt setting does not start.
	misspeltSetting = lazy.Regexp(`(:\d+ has the unknown (?:setting|group)) "(?:[^"\\]|\\.)*"`)

	// commandOutput matches a message that ends with what a line, a check or the hook has printed. The checks of
	// resource agents and guests have tags of their own.
	commandOutput = lazy.Regexp(`(?s)^(.*?(?:(?:check:\S+|monitor:\S+|guest-check) (?:has failed|has not passed yet|failed)(?: \d+ times)?|` +
		`line \S+ (?:failed|ended with status \d+(?: \([^)]*\))?|ends again and again|ended too often[a-z ]*)|` +
		`the hook for group \S+, \S+: (?:exit status \d+|signal: [a-z ]+|[^:]*)): )(.*)$`)

	// harmlessReason matches the reasons for a failure that clinit words itself.
	harmlessReason = lazy.Regexp(`^(?:clinit clear \S+|it timed out|status \d+|no answer within [\d.hms]+|it got no answer in time|[45]\d\d(?: [A-Z][a-z]+)+|` +
		`(?:clinit-check: )?dial tcp (?:[\d.]+|\[[\da-f:]+\]):\d+: connect: [a-z ]+)(?:: clinit clear \S+)?$`)
)

// Redact returns a message of clinit without the text of its table and without the output of its
// commands, because both may contain passwords. Stored logs can have both.
func Redact(message string) string {
	if m := cltabFinding().FindStringSubmatch(message); m != nil {
		switch place, code := m[1], m[2]; {
		case code == "":
			message = place + " " + Omitted
		case strings.HasPrefix(code, "cltab-"):
			message = place + " [" + code + "]"
		}
	}
	message = misspeltSetting().ReplaceAllString(message, "$1 "+Omitted)
	if m := commandOutput().FindStringSubmatch(message); m != nil && !harmlessReason().MatchString(m[2]) {
		return m[1] + Omitted
	}
	return message
}

// clinitMessage returns the message of a line that is logged under the name clinit. It returns "" for a line that
// clinit has not written itself: a command inherits the daemon's output if its own log cannot be opened.
func clinitMessage(text string) string {
	if startsWithAny(text, "level=", "time=", "clinit: ", "panic: ", "fatal error: ") {
		return Redact(logfmtMessage(text))
	}
	return ""
}
