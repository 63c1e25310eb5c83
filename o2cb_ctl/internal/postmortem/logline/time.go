// SPDX-License-Identifier: Apache-2.0

package logline

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// This file defines the time of a line, and reads the many formats of time stamps. Each function named cut… returns
// the time, the text after it, and whether the text began with a time stamp.

// Time is when a line was written, as far as the log says.
type Time struct {
	Clock  time.Time     // zero if unknown; the year is 0 if the log has none
	Uptime time.Duration // since the kernel started; negative if unknown
}

// NoTime is the Time of a line without a time stamp.
var NoTime = Time{Uptime: -1}

// ClockTime returns a Time of which only the wall clock is known.
func ClockTime(t time.Time) Time { return Time{t, -1} }

// Known reports whether the clock or the uptime is known.
func (m Time) Known() bool { return !m.Clock.IsZero() || m.Uptime >= 0 }

// Since returns the time elapsed since earlier, and whether the two can be compared. It prefers the uptime,
// which is exact. The clock only says when a log daemon received the line.
func (m Time) Since(earlier Time) (time.Duration, bool) {
	switch {
	case m.Uptime >= 0 && earlier.Uptime >= 0:
		return m.Uptime - earlier.Uptime, true
	case m.Clock.IsZero() || earlier.Clock.IsZero():
		return 0, false
	}
	elapsed := m.Clock.Sub(earlier.Clock)
	// Without years, a step back of more than half a year is the turn of the year.
	if m.Clock.Year() == 0 && elapsed < -180*24*time.Hour {
		elapsed += 366 * 24 * time.Hour // the year 0 is a leap year
	}
	return elapsed, true
}

// AddYear supplies the year that a syslog daemon omits: the latest one that does not put the date after now.
func (m *Time) AddYear(now time.Time) {
	if m.Clock.IsZero() || m.Clock.Year() != 0 || now.IsZero() {
		return
	}
	c := m.Clock
	year := now.Year()
	if time.Date(year, c.Month(), c.Day(), 0, 0, 0, 0, now.Location()).After(now) {
		year--
	}
	m.Clock = time.Date(year, c.Month(), c.Day(), c.Hour(), c.Minute(), c.Second(), c.Nanosecond(), now.Location())
}

// Within reports whether the two times are known to be at most limit apart.
func (m Time) Within(limit time.Duration, earlier Time) bool {
	elapsed, known := m.Since(earlier)
	return known && elapsed <= limit && elapsed >= -limit
}

// String formats the time for a sentence.
func (m Time) String() string {
	switch {
	case !m.Clock.IsZero() && m.Clock.Year() == 0:
		return m.Clock.Format("Jan 2 15:04:05")
	case !m.Clock.IsZero():
		return m.Clock.Format(time.DateTime)
	case m.Uptime >= 2*time.Hour:
		return fmt.Sprintf("%.0f hours after its start", m.Uptime.Hours())
	case m.Uptime >= 0:
		return fmt.Sprintf("%.0f s after its start", m.Uptime.Seconds())
	}
	return ""
}

// Stamp formats the time for a column.
func (m Time) Stamp() string {
	if m.Clock.IsZero() && m.Uptime >= 0 {
		return fmt.Sprintf("[%.3f]", m.Uptime.Seconds())
	}
	return m.String()
}

// cutTime removes one time stamp from the start of a line. It returns NoTime and true if the words look like
// a time stamp in an unknown format.
func cutTime(line string) (m Time, rest string, found bool) {
	if strings.HasPrefix(line, "[") {
		return cutBracket(line)
	}
	first, rest := firstWord(line)
	if len(first) >= len("0,0,0;") && IsNumber(first[:1]) {
		if m, rest, found := cutKmsg(line); found {
			return m, rest, true
		}
		if m, rest, found := cutDate(first, rest, line); found {
			return m, rest, true
		}
	}
	// journalctl -o short-full: Thu 2026-12-24 04:01:35 UTC
	if startsWithDate(rest) && mayBeWeekday(first) {
		m, rest, found = cutDate(rest[:10], rest[11:], rest)
		if found {
			if zone, after := firstWord(rest); zone == strings.ToUpper(zone) {
				rest = after
			}
			return m, rest, true
		}
	}
	return cutCalendar(line)
}

// startsWithDate reports whether a text begins like "2026-12-24 ".
func startsWithDate(text string) bool {
	hasSeparators := len(text) > 10 && text[4] == '-' && text[10] == ' '
	return hasSeparators && IsNumber(text[:4])
}

func mayBeWeekday(word string) bool {
	return len(word) <= len("Wednesday") && !strings.ContainsAny(word, ":0123456789")
}

// cutDate reads 2026-12-24T04:01:35.123+00:00, 2026-12-24 04:01:35, and 1766548895.123 as journalctl writes it for
// short-unix. first is the first word of line, and rest is the text after that word.
func cutDate(first, rest, line string) (Time, string, bool) {
	m := NoTime
	if len(first) < len(time.DateOnly) || !IsNumber(first[:4]) {
		return m, line, false
	}
	if seconds, err := strconv.ParseFloat(first, 64); err == nil && seconds > 1e9 && seconds < 1e10 { // the years 2001 to 2286
		m.Clock = time.UnixMicro(int64(seconds * 1e6))
		return m, rest, true
	}
	if len(first) == len(time.DateOnly) {
		clock, after := firstWord(rest)
		first, rest = first+"T"+clock, after
	}
	first = strings.Replace(strings.TrimRight(first, ":,"), ",", ".", 1) // dmesg --time-format iso
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05"} {
		if t, err := time.Parse(layout, first); err == nil {
			m.Clock = t
			return m, rest, true
		}
	}
	return m, line, false
}

// cutBracket reads [   12.345678] and [Thu Dec 24 04:01:35 2026]. It skips [Dec24 04:01] and [  +0.000012]
// of dmesg -e: they are too coarse to tell a stalled disk from a paused machine.
func cutBracket(line string) (Time, string, bool) {
	m := NoTime
	inside, rest, closed := strings.Cut(line[1:], "]")
	inside = strings.TrimSpace(inside)
	if !closed || inside == "" {
		return m, line, false
	}
	rest = strings.TrimPrefix(rest, " ")
	uptime, _, _ := strings.Cut(inside, "<") // dmesg -d adds the time since the line before
	whole, fraction, _ := strings.Cut(strings.TrimSpace(uptime), ".")
	if IsNumber(whole) && IsNumber(fraction) && len(whole) < 10 { // ten digits would be seconds since 1970
		seconds, _ := strconv.ParseFloat(whole+"."+fraction, 64)
		m.Uptime = time.Duration(seconds * float64(time.Second))
		return m, cutCaller(rest), true
	}
	if m, year, found := cutTime(strings.TrimLeft(inside, "[")); found {
		year, _ = firstWord(year)
		if len(year) == 4 && IsNumber(year) && m.Clock.Year() == 0 {
			n, _ := strconv.Atoi(year)
			m.Clock = m.Clock.AddDate(n, 0, 0)
		}
		return m, cutCaller(rest), true
	}
	// The formats that are skipped: a time that ends with " 04:01", a relative time, and a difference in angle
	// brackets.
	minute := len(inside) > 6 && inside[len(inside)-3] == ':' && inside[len(inside)-6] == ' '
	isRelative := IsNumber(strings.Trim(fraction, " ")) && strings.HasPrefix(whole, "+")
	if minute || isRelative || strings.HasPrefix(inside, "< ") {
		return m, cutCaller(rest), true
	}
	return m, line, false
}

// cutCaller takes away the thread or processor that a kernel with PRINTK_CALLER names: [   T12] or [    C0].
func cutCaller(line string) string {
	inside, rest, closed := strings.Cut(strings.TrimPrefix(line, "["), "]")
	inside = strings.TrimSpace(inside)
	bracketed := closed && line[0] == '['
	namesCaller := len(inside) >= 2 && (inside[0] == 'T' || inside[0] == 'C')
	if !bracketed || !namesCaller {
		return line
	}
	if _, err := strconv.Atoi(inside[1:]); err != nil {
		return line
	}
	return strings.TrimPrefix(rest, " ")
}

// monthNames are how the names of each month begin in the locales of Europe and America.
var monthNames = [12]string{
	"jan jän ene gen sty led tammi oca ian янв січ ιαν",
	"feb fév fev lut úno helmi şub фев лют φεβ",
	"mar mär mrz mrt már bře maalis мар бер μάρ μαρ",
	"apr avr abr ápr kwi dub huhti nis апр кві απρ",
	"may mai mag mei maj máj kvě touko мая май тра μάι μαΐ",
	"jun juin giu jún cze čen kesä haz iun июн чер ιούν ιουν",
	"jul juil lug júl lip čec heinä tem iul июл лип ιούλ ιουλ",
	"aug aoû ago sie srp elo ağu авг сер αύγ αυγ",
	"sep set szep wrz zář syys eyl сен вер σεπ",
	"oct okt ott out paź říj loka eki окт жов οκτ",
	"nov lis marras kas noi ноя лис νοέ νοε",
	"dec dez déc dic des gru pro joulu ara дек гру δεκ",
}

// monthOf returns the month of a name, or 0.
func monthOf(word string) time.Month {
	if len(word) == 3 {
		if i := strings.Index("Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec ", word+" "); i >= 0 {
			return time.Month(i/4 + 1) // each name takes four bytes, with its space
		}
	}
	word = strings.ToLower(word[strings.LastIndexByte(word, '-')+1:]) // after the file name of grep -C
	month, longest := 0, 0
	for i, names := range monthNames {
		for name := range strings.SplitSeq(names, " ") {
			if len(name) > longest && strings.HasPrefix(word, name) {
				month, longest = i+1, len(name)
			}
		}
	}
	return time.Month(month)
}

// cutCalendar reads a date in any language and order, and the time of day after it: "Dec 24 04:01:35.123",
// "Mo Okt  5 04:01:35", "10月 05 04:01:35" or "24 déc. 2026 04:01:35". It skips a date like 05/10/26, which
// has two meanings.
func cutCalendar(line string) (Time, string, bool) {
	var year, day, names int // names counts the words that do not begin with a digit
	var month time.Month
	name := ""     // the last of those words, which may be the month
	dated := false // a word has begun with a digit
	rest := line
	for range 6 { // the time of day must be among the first six words
		var word string
		word, rest = firstWord(strings.TrimLeft(rest, " \t"))
		if clock, is := timeOfDay(word); is {
			if name != "" && month == 0 {
				month = monthOf(name)
			}
			if half, after := firstWord(rest); half == "AM" || half == "PM" {
				clock %= 12 * time.Hour
				rest = after
				if half == "PM" {
					clock += 12 * time.Hour
				}
			}
			if month < 1 || month > 12 || day == 0 {
				return NoTime, rest, dated || names == 0
			}
			return ClockTime(time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Add(clock)), rest, true
		}
		if word == "" || strings.ContainsAny(word, ":[(<=") {
			break
		}
		// unit is what follows the digits of the word. A word without digits is a name.
		unit := strings.TrimLeft(word, "0123456789")
		if len(unit) == len(word) {
			name = word
			names++
			if names > 2 { // the weekday comes first
				break
			}
			continue
		}
		n, _ := strconv.Atoi(word[:len(word)-len(unit)])
		mayBeLineNumber := names == 0 && unit == ""
		switch dated = true; {
		case unit == "月" || unit == "월": // "month" in Chinese and Japanese, and in Korean
			month = time.Month(n)
		case len(unit) > len("日"): // longer than the sign for "day", so perhaps a whole date
			if date, err := time.Parse("2006/01/02", word); err == nil {
				year, month, day = date.Date()
			}
		case n > 1970 && n < 2200 && !mayBeLineNumber:
			year = n
		case n <= 31:
			day = n
		}
	}
	return NoTime, line, false
}

// timeOfDay reads 04:01:35 and 4:01:35.123456.
func timeOfDay(word string) (time.Duration, bool) {
	if len(word) < 7 || word[1] != ':' && word[2] != ':' {
		return 0, false
	}
	t, err := time.Parse(time.TimeOnly, strings.TrimRight(word, ":,"))
	return t.Sub(time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC)), err == nil
}
