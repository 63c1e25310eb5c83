// SPDX-License-Identifier: Apache-2.0

// Package logline turns the text of a log into lines with a time, a host, a program and a message. It reads
// what people save: the output of journalctl and dmesg, syslog files, serial consoles, netconsole, and
// quotations in mails.
//
// [Scan] decompresses and decodes a stream (scan.go). [Parse] splits one line (line.go, time.go). [ParseAll]
// also sorts the lines and gives each machine one name (log.go). The package knows how kernel messages
// begin, but not what they mean.
package logline

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file splits one line into its prefix and its message. The prefix has no fixed format, so it is read word by
// word. The methods and functions named cut… remove one element from the start of a text.

// Line is one message of a log.
type Line struct {
	At         Time
	Host       string // empty on a console
	Program    string // empty for the kernel
	Text       string // the message
	Raw        string // everything after the time stamp, in case Host turns out to be part of the message
	FromDaemon bool   // a log daemon has named the sender, so Host is certain
}

const (
	// MaxLength is how much of a line is read. No message that matters is longer.
	MaxLength = 4 << 10
	// maxPrefix is how many words and time stamps may stand before a message.
	maxPrefix = 24
)

// Parse finds the message in a line. It skips words until it meets the name of the sender, the kernel's
// time stamp, or the first words of a kernel message. It never searches beyond the name of a program, because
// programs may quote the kernel.
//
// "node1 sudo: text" has the same form as the kernel's "usb 1-1: text". For such a line, isKnown is asked
// whether Text is a known message of Program.
func Parse(text string, isKnown func(Line) bool) Line {
	text = cutQuote(stripControls(text[:min(len(text), MaxLength)]))
	p := prefixScanner{Line: Line{At: NoTime, Text: text, Raw: text}, rest: text, isKnown: isKnown}
	for range maxPrefix {
		p.rest = strings.TrimLeft(p.rest, " \t")
		if p.rest == "" {
			break
		}
		if !p.cutStamp() && !p.cutWord() {
			break
		}
	}
	return p.Line
}

// prefixScanner is the state of the search for the message in a line.
type prefixScanner struct {
	Line
	isKnown func(Line) bool

	rest          string // the text that is not read yet
	stamped       bool   // a time stamp was found, possibly in an unknown format
	dmesg         bool   // the time stamp was in brackets, so the message follows without a host name
	skipped       int    // the number of words since the start, or since the last time stamp
	hasDigits     bool   // a skipped word has a digit, so the words are probably a prefix and not prose
	hostCandidate string // the last skipped word, if it can be a host name
}

// cutStamp reads a priority or a time stamp at the start of p.rest, and reports whether it has found one. A line of
// RFC 5424 is read completely.
func (p *prefixScanner) cutStamp() bool {
	rest := cutPriority(p.rest)
	if l, is := parseSyslog(rest); is {
		p.Line, p.rest = l, ""
		return true
	}
	m, after, found := cutTime(rest)
	isFirstUptime := m.Uptime >= 0 && p.At.Uptime < 0
	afterShortPrefix := !p.stamped && p.skipped <= 2 // such as a line number and a host
	stampExpected := p.skipped == 0 || isFirstUptime || afterShortPrefix
	switch {
	case found && stampExpected:
		if m.Uptime >= 0 && p.stamped && p.hostCandidate != "" {
			p.Host = p.hostCandidate // netconsole, received by a log daemon
		}
		if !m.Clock.IsZero() {
			p.At.Clock = m.Clock
		}
		if m.Uptime >= 0 {
			p.At.Uptime = m.Uptime
		}
		p.dmesg = m.Uptime >= 0 || rest[0] == '['
		rest = strings.TrimLeft(after, " \t")
		p.stamped = true
		p.skipped = 0
		p.hostCandidate = ""
	case len(rest) == len(p.rest): // there was no priority either
		return false
	}
	p.rest = rest
	p.Text = rest
	p.Raw = rest
	return true
}

// cutWord reads one word, and reports whether to continue the search. The search ends at the name of the sender, or
// at the start of a kernel message. Any other word is skipped, and remembered as a possible host name.
func (p *prefixScanner) cutWord() bool {
	word, after := firstWord(p.rest)
	program, hasPID := programOf(word)
	switch {
	case word == "kernel:", word == "vmunix:", program == "kernel" && hasPID:
		p.Host, p.FromDaemon = p.hostCandidate, true
		p.setKernelText(after)
	case hasPID:
		p.Program, p.Text = program, after
		if p.hostCandidate != "" {
			p.Host, p.FromDaemon = p.hostCandidate, true
		}
	case IsKernelMessage(p.rest):
		if p.stamped && p.skipped == 1 && !p.dmesg {
			p.Host = p.hostCandidate
		}
		if !p.dmesg && p.isPlausiblePrefix() {
			p.Text = p.rest
		}
	case !p.stamped && p.cutFileName(word):
		return true
	case word == "---[": // the kernel repeats its panic after "end"
	case word == "login:": // the prompt on a console
		p.rest, p.hostCandidate = after, ""
		return true
	case strings.HasSuffix(word, ":"):
		// What looks like "node1 sudo: " may also be the kernel's "usb 1-1: ", so the host is not certain.
		if p.stamped && p.At.Uptime < 0 {
			l := p.Line
			l.Host = p.hostCandidate
			l.Program = strings.TrimSuffix(word, ":")
			l.Text = after
			known := p.isKnown(l) // only that program writes this message
			l.FromDaemon = known && l.Host != ""
			if known || l.Host != "" {
				p.Line = l
			}
		}
	default:
		p.rest = after
		_, level, _ := strings.Cut(word, ".")
		isSeparator := word == "-" || word == "|"
		if word == "kernel" || isSeparator || slices.Contains(levels, level) {
			return true // busybox writes "kern.err" after the host
		}
		p.skipped++
		p.hasDigits = p.hasDigits || strings.ContainsAny(word, "0123456789")
		p.hostCandidate = ""
		if isHost(word) && p.isPlausiblePrefix() {
			p.hostCandidate = word
		}
		// After the kernel's own time stamp, at most one word may precede the message.
		return p.At.Uptime < 0 || p.skipped == 1
	}
	return false
}

// isPlausiblePrefix reports whether the skipped words look like the prefix of a log line, and not like a sentence.
func (p *prefixScanner) isPlausiblePrefix() bool { return p.stamped || p.hasDigits || p.skipped <= 1 }

// cutFileName skips what grep and pdsh write before a line: "kern.log:", "kern.log-12-" or "node1: ".
func (p *prefixScanner) cutFileName(word string) bool {
	for i := range min(len(word), 256) { // the limit keeps a long word cheap
		if word[i] != ':' && word[i] != '-' {
			continue
		}
		rest := strings.TrimLeft(p.rest[i+1:], " ")
		innerColon := i+1 < len(word) && word[i] == ':'
		if _, _, found := cutTime(cutPriority(rest)); found || (innerColon && IsKernelMessage(rest)) {
			p.rest, p.skipped = rest, 0
			return true
		}
	}
	return false
}

// setKernelText sets the message. A log daemon leaves the kernel's priority and time stamp in it.
func (l *Line) setKernelText(text string) {
	l.Text = cutPriority(strings.TrimLeft(text, " \t"))
	if m, rest, found := cutTime(l.Text); found && m.Uptime >= 0 {
		l.At.Uptime, l.Text = m.Uptime, rest
	}
}

func firstWord(text string) (word, rest string) {
	for i := range len(text) {
		if text[i] == ' ' || text[i] == '\t' {
			return text[:i], text[i+1:]
		}
	}
	return text, ""
}

// isHost reports whether a word can be a host name. A machine without a name calls itself "(none)".
func isHost(word string) bool {
	return word == "(none)" || !IsNumber(word) && !strings.ContainsAny(word, ":()[]=<>*\"',/")
}

// IsNumber reports whether a word consists of decimal digits.
func IsNumber(word string) bool {
	for i := range len(word) {
		if word[i] < '0' || word[i] > '9' {
			return false
		}
	}
	return word != ""
}

// programOf returns the name in a word like "clinit[869]:".
func programOf(word string) (name string, found bool) {
	head, closed := strings.CutSuffix(word, "]:")
	name, pid, _ := strings.Cut(head, "[")
	return strings.TrimSuffix(name, ".service"), closed && name != "" && IsNumber(pid) // journalctl -o with-unit
}

// stripControls removes colour codes, the carriage returns of a serial line, and a byte order mark.
func stripControls(text string) string {
	text = strings.Trim(strings.TrimPrefix(text, "\ufeff"), "\r\n\x00 \t")
	text = strings.ReplaceAll(text, "\u00a0", " ") // web pages keep spaces in this way
	if !strings.ContainsRune(text, '\x1b') {
		return text
	}
	var b strings.Builder
	for {
		before, after, found := strings.Cut(text, "\x1b")
		b.WriteString(before)
		if !found {
			return strings.Trim(b.String(), "\r ")
		}
		if strings.HasPrefix(after, "[") {
			// An escape sequence ends with a character from @ to ~. The 2 below counts that character and the
			// bracket.
			end := strings.IndexFunc(after[1:], func(r rune) bool { return r >= '@' && r <= '~' })
			after = after[min(len(after), end+2):]
		}
		text = after
	}
}

// messagePrefixes are the first words of messages that are recognised after any prefix, also in a line
// that names no sender.
var messagePrefixes = []string{
	"Kernel panic: ",
	"o2net: ", "o2hb: ", "o2dlm: ", "o2cb: o2dlm ", "ocfs2: ", "OCFS2: ",
	"*** ocfs2 ", "ocfs2 is very sorry ", "Heartbeat write timeout ",
	"fencing this node ", PanicPrefix, "BUG: ", "kernel BUG at ", "Oops: ",
	"RIP: ", "general protection fault", "reboot: ", "sysrq: ", "SysRq : ",
	"Linux version ", "watchdog: ", "NMI watchdog: ", "softdog: ", "Out of memory: ",
}

// IsKernelMessage reports whether a text begins like a message of the kernel.
func IsKernelMessage(text string) bool {
	if strings.HasPrefix(text, "(") { // (kworker/0:1,12,0):o2hb_write_timeout:307
		task, _, found := strings.Cut(text[:min(len(text), 48)], "):") // a task's name has at most 15 bytes, and two numbers follow
		return found && strings.Contains(task, ",")
	}
	return slices.ContainsFunc(messagePrefixes, func(start string) bool {
		return text != "" && text[0] == start[0] && strings.HasPrefix(text, start)
	})
}

// cutQuote removes the marks of a quotation in a mail or on a web page, and the quotes of a CSV file.
func cutQuote(text string) string {
	for strings.HasPrefix(text, "&gt;") {
		text = strings.TrimLeft(text[len("&gt;"):], " ")
	}
	text = strings.TrimLeft(text, ">|# \t")
	opensQuote := len(text) > 2 && (text[0] == '"' || text[0] == '`')
	if opensQuote && text[len(text)-1] == text[0] {
		return strings.ReplaceAll(text[1:len(text)-1], `","`, " ")
	}
	return text
}

// cutPriority takes away <3> and what dmesg -x writes, "kern  :err   : ".
func cutPriority(text string) string {
	if strings.HasPrefix(text, "<") {
		if number, rest, found := strings.Cut(text[1:], ">"); found && IsNumber(number) {
			return rest
		}
	}
	facility, rest, _ := strings.Cut(text[:min(len(text), 16)], ":") // dmesg pads both words to 6 characters
	if level, _, found := strings.Cut(rest, ": "); found && slices.Contains(levels, strings.TrimRight(level, " ")) &&
		(len(facility) == 6 || slices.Contains([]string{"kern", "user"}, strings.TrimRight(facility, " "))) {
		return text[len(facility)+len(level)+3:] // 3 for the separators ":" and ": "
	}
	return text
}

var levels = []string{"emerg", "alert", "crit", "err", "warn", "warning", "notice", "info", "debug"}

// cutKmsg reads "3,1021,500000000,-;" of /dev/kmsg and of the extended netconsole, which may put the
// kernel's release first.
func cutKmsg(text string) (m Time, rest string, found bool) {
	head, rest, found := strings.Cut(text, ";")
	if !found || strings.Contains(head, " ") {
		return NoTime, text, false
	}
	fields := strings.Split(head, ",")
	if strings.Contains(fields[0], ".") && !strings.Contains(fields[0], ":") {
		fields = fields[1:]
	}
	if len(fields) < 3 || !IsNumber(fields[0]) || !IsNumber(fields[1]) {
		return NoTime, text, false
	}
	micro, err := strconv.ParseUint(fields[2], 10, 50) // 50 bits are 35 years, and cannot overflow a Duration
	return Time{Uptime: time.Duration(micro) * time.Microsecond}, rest, err == nil
}

// parseSyslog reads a line of RFC 5424 after its priority: "1 TIME HOST PROGRAM PID ID [DATA] MESSAGE". A field that
// is "-" has no value. It reports false for any other line.
func parseSyslog(text string) (Line, bool) {
	if !strings.HasPrefix(text, "1 ") {
		return Line{}, false
	}
	fields := strings.SplitN(text, " ", 7)
	if len(fields) < 7 || strings.HasSuffix(fields[3], ":") {
		return Line{}, false
	}
	at, err := time.Parse(time.RFC3339, fields[1])
	if err != nil && fields[1] != "-" {
		return Line{}, false
	}
	rest, noData := strings.CutPrefix(fields[6], "-")
	for !noData && strings.HasPrefix(rest, "[") {
		_, rest, _ = strings.Cut(strings.ReplaceAll(rest, `\]`, ""), "]")
	}
	rest = strings.TrimPrefix(strings.TrimLeft(rest, " "), "\ufeff")
	l := Line{
		At:         ClockTime(at),
		Host:       strings.TrimPrefix(fields[2], "-"),
		Program:    fields[3],
		Text:       rest,
		Raw:        rest,
		FromDaemon: true,
	}
	if l.Program == "kernel" || l.Program == "-" {
		l.Program = ""
		l.setKernelText(rest)
	}
	return l, true
}

// CutSource removes "(kworker/0:1,12,0):o2hb_write_timeout:307 ERROR: " from the start of a message of OCFS2.
// It also returns the name of the function.
func CutSource(text string) (function, message string) {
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

// PanicPrefix begins the message of a kernel panic.
const PanicPrefix = "Kernel panic - not syncing: "
