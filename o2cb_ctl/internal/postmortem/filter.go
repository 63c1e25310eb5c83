// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file limits the memory that a huge log needs. A short log is kept whole. In a long one, lines that repeat each
// other form a series, and only the first and the latest lines of each series are kept.

const (
	// A log up to maxUnfiltered is kept whole. Of a longer one, at most maxFiltered is kept. Each line
	// counts lineCost more than its length, for the memory that it takes once it is parsed.
	maxUnfiltered = 4 << 20
	maxFiltered   = 24 << 20
	lineCost      = 256

	// maxRepeats is how many of the first and of the latest repeats of an event are kept. At two lines
	// per second they cover more than causeWindow.
	maxRepeats = 300
	// maxOtherRepeats is the same for lines that are not events. They only show when the machine ran.
	maxOtherRepeats = 8
	// maxHosts limits how many machines are distinguished.
	maxHosts = 4096
)

// ReadLog reads a log of any size, in any format of [logline.Scan], and returns the text for [Explain]. Of a long log
// it returns only the lines that can explain an end. If even those are too many, gaps says what is left out.
func ReadLog(in io.Reader) (log string, gaps []string, err error) {
	var kept logFilter
	if err := logline.Scan(in, kept.add); err != nil {
		return "", nil, err
	}
	return kept.text(), kept.gaps(), nil
}

// logFilter reduces a log of any length to the lines that can explain an end. It groups similar lines into
// series, and keeps the first and the latest lines of each.
type logFilter struct {
	unfiltered   []string              // the whole log, until it exceeds maxUnfiltered
	size         int                   // the estimated memory of the kept lines, in bytes
	count        int                   // how many lines were filtered so far; it numbers them
	series       map[seriesKey]*series // nil while the log is kept whole
	hosts        map[string]*segment   // the present segment of each machine
	direction    int                   // steps forward in time minus steps backward; negative for a reversed log
	dropped      int                   // lines of which no repeat is kept
	tooManyHosts bool                  // the log has more than maxHosts
}

// segment is a part of a machine's log in which it neither starts nor ends.
type segment struct {
	number int           // the number of its first line, which identifies it
	last   logline.Time  // the time of its last line
	uptime time.Duration // the highest so far
	ended  logline.Time  // the time of an event that ends the boot, or NoTime
}

// seriesKey says which lines repeat each other.
type seriesKey struct {
	segment               int
	kind                  eventKind
	sender                string // the device or node of an event, or the program of another line
	textHash              uint32 // a hash of an event's text without its numbers
	fromDaemon, hasUptime bool
}

// series are the first and the latest lines with one key.
type series struct {
	key           seriesKey
	first, latest []keptLine
	lastLine      int // the number of its last line in the log
}

type keptLine struct {
	number int
	second int64 // the second in which it was logged; 0 if that is not known
	text   string
}

func (s *logFilter) add(raw []byte) {
	if s.series != nil {
		if len(raw) >= len("Oops: 0\n") { // no message is shorter
			s.filter(string(raw[:min(len(raw), logline.MaxLength)]))
		}
		return
	}
	s.unfiltered = append(s.unfiltered, string(raw[:min(len(raw), logline.MaxLength)]))
	s.size += min(len(raw), logline.MaxLength) + lineCost
	if s.size > maxUnfiltered {
		s.series = map[seriesKey]*series{}
		s.hosts = map[string]*segment{}
		s.size = 0
		for _, text := range s.unfiltered {
			s.filter(text)
		}
		s.unfiltered = nil
	}
}

// filter adds a line to its series, and frees memory if necessary.
func (s *logFilter) filter(text string) {
	s.count++
	l := parseLine(text)
	senderIsGuessed := !l.FromDaemon && l.Host != "" && l.Program != ""
	if senderIsGuessed && s.hosts[l.Host] == nil {
		l.Host = ""
		l.Program = ""
		l.Text = l.Raw // as in logline.ParseAll
	}
	e, relevant := classify(l)
	key := seriesKey{segment: s.segmentOf(l, e), kind: e.kind, fromDaemon: l.FromDaemon, hasUptime: l.At.Uptime >= 0}
	limit := maxOtherRepeats
	switch {
	case relevant:
		key.sender = e.device + e.node + e.number
		key.textHash = hashLetters(e.text)
		limit = maxRepeats
	case l.Program == "" || slices.Contains(ownPrograms, l.Program) || strings.HasPrefix(l.Program, "systemd-journal"):
		key.sender = "own " + l.Program
	}
	all := s.series[key]
	if all == nil {
		all = &series{key: key}
		s.series[key] = all
		s.size += 2 * lineCost
	}
	kept := keptLine{number: s.count, text: text}
	if l.At.Uptime >= 0 {
		kept.second = 1 + int64(l.At.Uptime/time.Second) // plus 1, because 0 means unknown
	} else if l.At.Known() {
		kept.second = l.At.Clock.Unix()
	}
	s.size += all.add(kept, limit)
	if s.size > maxFiltered {
		s.shrink()
	}
}

// segmentOf returns the number of the segment to which a line belongs. It begins a new segment at any sign of a new
// boot or an older file, so that the first and last lines of each boot are kept. It returns 0 for a host beyond
// maxHosts.
func (s *logFilter) segmentOf(l logline.Line, e event) int {
	h := s.hosts[l.Host]
	if h == nil {
		if len(s.hosts) >= maxHosts {
			s.tooManyHosts = true
			return 0
		}
		h = &segment{number: s.count, last: logline.NoTime, ended: logline.NoTime}
		s.hosts[l.Host] = h
	}
	sinceEnd, _ := l.At.Since(h.ended)
	elapsed, _ := l.At.Since(h.last)
	uptimeRestarted := l.At.Uptime >= 0 && h.uptime > l.At.Uptime+endGrace
	beginsOlderFile := elapsed < -logline.RotationGap
	switch {
	case l.BootMarker() != 0 && l.Host == "" && len(s.hosts) <= 8: // a line of journalctl itself, which starts a boot on all hosts
		for _, h := range s.hosts {
			*h = segment{number: s.count, last: h.last, ended: logline.NoTime}
		}
	case l.BootMarker() != 0, uptimeRestarted, sinceEnd > endGrace, beginsOlderFile:
		*h = segment{number: s.count, last: h.last, ended: logline.NoTime}
	}
	if endsBoot(e.kind) {
		h.ended = l.At
	}
	if l.At.Known() {
		s.direction += cmp.Compare(elapsed, 0)
		h.last, h.uptime = l.At, max(h.uptime, l.At.Uptime)
	}
	return h.number
}

// hashLetters hashes only the letters g to z of a text, in either case. So messages that differ only in decimal or
// hexadecimal numbers have the same hash.
func hashLetters(text string) (sum uint32) {
	for i := range len(text) {
		if c := text[i] | 0x20; c > 'f' && c <= 'z' { // the bit 0x20 makes a letter lowercase
			sum = sum*31 + uint32(c)
		}
	}
	return sum
}

// add keeps a line, and returns by how much the series has grown. Of one second it keeps the first and
// the last line, so that a flood of errors still shows when it began.
func (s *series) add(l keptLine, limit int) int {
	s.lastLine = l.number
	list := &s.latest
	if len(s.latest) == 0 && len(s.first) < limit {
		list = &s.first
	}
	if n := len(*list); n >= 2 && l.second != 0 && (*list)[n-2].second == l.second {
		grown := len(l.text) - len((*list)[n-1].text)
		(*list)[n-1] = l
		return grown
	}
	*list = append(*list, l)
	// latest may grow to twice the limit. Then its older half is dropped.
	if len(s.latest) < 2*limit {
		return len(l.text) + lineCost
	}
	dropped := sizeOf(s.latest[:limit])
	s.latest = slices.Delete(s.latest, 0, limit)
	return len(l.text) + lineCost - dropped
}

func sizeOf(lines []keptLine) (size int) {
	for _, l := range lines {
		size += len(l.text) + lineCost
	}
	return size
}

// shrink frees half of the memory. It drops the repeats of older events first, then the oldest lines.
func (s *logFilter) shrink() {
	newest := slices.SortedFunc(maps.Values(s.series), func(a, b *series) int {
		return cmp.Compare(b.lastLine, a.lastLine)
	})
	if s.direction < 0 { // journalctl -r
		slices.Reverse(newest)
	}
	s.size = 0
	for _, all := range newest {
		key := all.key
		// The newest series keep their repeats, up to an eighth of the limit. Older ones keep two lines at each end.
		if n := len(all.first) + len(all.latest); n > 4 && s.size+sizeOf(all.first)+sizeOf(all.latest) > maxFiltered/8 {
			lines := slices.Concat(all.first, all.latest)
			all.first, all.latest = slices.Clone(lines[:2]), slices.Clone(lines[n-2:])
		}
		// A flood of different messages must not push out the starts and ends, so it gets only a third of the limit.
		essential := endsBoot(key.kind) ||
			slices.Contains([]eventKind{irrelevant, bootStarted, heartbeatTimeout, quorumLost, selfReset}, key.kind)
		if s.size > maxFiltered/2 || (s.size > maxFiltered/3 && !essential) {
			s.dropped += len(all.first) + len(all.latest)
			delete(s.series, key)
			continue
		}
		s.size += 2*lineCost + sizeOf(all.first) + sizeOf(all.latest)
	}
}

// text returns the lines that are kept, in the order of the log.
func (s *logFilter) text() string {
	var kept []keptLine
	for _, all := range s.series {
		kept = append(append(kept, all.first...), all.latest...)
	}
	slices.SortFunc(kept, func(a, b keptLine) int { return cmp.Compare(a.number, b.number) })
	texts := s.unfiltered
	for _, l := range kept {
		texts = append(texts, l.text)
	}
	var b strings.Builder
	for i, text := range texts {
		b.WriteString(text)
		if i < len(texts)-1 && !strings.HasSuffix(text, "\n") {
			b.WriteByte('\n')
		}
	}
	return b.String()
}

// gaps says what the text lacks besides repeats and lines of no interest.
func (s *logFilter) gaps() (gaps []string) {
	if s.dropped > 0 {
		gaps = append(gaps, fmt.Sprintf("at least %d older lines are left out, because the log has too many boots or different errors; "+
			"for the earlier ends, pass only the older part of the log", s.dropped))
	}
	if s.tooManyHosts {
		gaps = append(gaps, fmt.Sprintf("the log has more than %d hosts, so ends can be missing; pass only the lines of the nodes", maxHosts))
	}
	return gaps
}
