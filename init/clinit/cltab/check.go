// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"encoding/json"
	"errors"
	"net"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// This file parses the setting "check", which makes clinit test a group periodically: by an HTTP request, a TCP
// connection or a shell command. A failing check restarts its group, so the parser rejects or corrects texts that
// could only fail.

// Check is the mode of a line that periodically checks whether its group works. It cannot appear in
// a file: Parse generates such lines from the setting "check".
const Check Mode = "check"

// CheckProgram is the built-in program that probes a server. Its arguments are the kind of probe
// and the address.
const (
	CheckProgram = "clinit-check"
	CheckHTTP    = "http"
	CheckTCP     = "tcp"
)

// Defaults of a check.
const (
	DefaultInterval    = 10 * time.Second
	DefaultTimeout     = 20 * time.Second
	DefaultRetries     = 3
	DefaultStartPeriod = time.Minute
)

// Watch holds the interval and the failure threshold of a line of mode Check.
type Watch struct {
	Interval    time.Duration // from the end of one check to the start of the next
	Retries     int           // the number of consecutive failures after which the group has failed
	StartPeriod time.Duration // failures are ignored for this long after the start, or until a check passes
}

const checkForm = "GROUP=http://127.0.0.1/, GROUP=tcp:5432 or GROUP=COMMAND; options follow the first =, as in GROUP=--interval=10s --timeout=20s --retries=3 --start-period=1m tcp:5432"

// check applies the setting "check". addChecks inserts the lines later.
func (p *parser) check(s setting) error {
	group, value, ok := cutAssignment(s.value)
	if !ok {
		return errors.New(checkForm)
	}
	l := Line{Group: group, Mode: Check, Timeout: DefaultTimeout, StopWait: DefaultStopWait,
		Watch: Watch{DefaultInterval, DefaultRetries, unsetTime}, Pos: p.pos("")} // see defaultStartPeriods
	for strings.HasPrefix(value, "-") {
		option := strings.Fields(value)[0]
		if !l.option(option) {
			return errors.New(checkForm)
		}
		value = strings.TrimSpace(value[len(option):])
	}
	// A command keeps its comment, because only the shell can tell it from a # in quotes.
	if bare, _ := correctCheck(CutComment(value)); isProbe(bare) {
		value = CutComment(value)
	}
	corrected, fix := correctCheck(value)
	kind, command, ok := parseCheck(corrected)
	if !ok {
		return errors.New(checkForm)
	}
	if fix != "" {
		p.report(value, cluster.SeverityWarning, CodeValue,
			"a check that the shell will not find as a command", "a URL, a port or a command", fix)
	}
	if !p.groups[group] {
		p.reportUnknownTarget("group", group)
		return nil
	}
	l.Tag, l.Command = p.uniqueCheckTag(group, "check:"+kind), command
	p.checks = append(p.checks, l)
	p.table.checked[group] = true
	return nil
}

// option sets an option in the syntax of Docker's HEALTHCHECK, and reports whether its name and value are valid.
func (l *Line) option(text string) bool {
	name, value, _ := strings.Cut(text, "=")
	if name == "--retries" {
		n, err := strconv.Atoi(value)
		l.Watch.Retries = n
		return err == nil && n > 0
	}
	d, err := parseDuration(value)
	switch name {
	case "--interval":
		l.Watch.Interval = d
	case "--timeout":
		l.Timeout = d
	case "--start-period":
		l.Watch.StartPeriod = d
		return err == nil
	default:
		return false
	}
	return err == nil && d > 0
}

// parseCheck returns the command of a check, and its kind. The kind becomes part of the tag, so it must not reveal
// a password.
func parseCheck(text string) (kind, command string, ok bool) {
	builtin := func(kind, address string) (string, string, bool) {
		return kind, builtinPrefix + strings.Join([]string{CheckProgram, kind, address}, " "), true
	}
	words := strings.Fields(text)
	scheme, address, _ := strings.Cut(text, ":")
	scheme = strings.ToLower(scheme)
	switch {
	case len(words) == 0 || strings.HasPrefix(text, unitPrefix):
		return "", "", false
	case scheme == "http" || scheme == "https":
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || strings.ContainsAny(text, blanks) {
			return "", "", false
		}
		return builtin(CheckHTTP, text)
	case scheme == "tcp":
		address = strings.TrimPrefix(address, "//")
		if !strings.Contains(address, ":") {
			address = "127.0.0.1:" + address
		}
		_, port, err := net.SplitHostPort(address)
		_, portErr := strconv.ParseUint(port, 10, 16)
		if err != nil || portErr != nil || strings.ContainsAny(address, blanks) {
			return "", "", false
		}
		return builtin(CheckTCP, address)
	case misspeltCheck(words[0]):
		return "", "", false
	}
	kind = path.Base(words[0])
	// The value of a variable can be a password.
	if strings.Contains(words[0], "=") || strings.ContainsFunc(kind, func(r rune) bool {
		return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.", r)
	}) {
		kind = "command"
	}
	return kind, text, true
}

// isProbe reports whether a check is a URL or a port.
func isProbe(text string) bool {
	_, command, _ := parseCheck(text)
	return strings.HasPrefix(command, builtinPrefix)
}

// misspeltCheck reports whether the first word of a command resembles an address or an option: htp://…,
// localhost:80, 5432, or a typographic dash. As a command it would fail, and so restart a healthy group.
func misspeltCheck(word string) bool {
	first, _ := utf8.DecodeRuneInString(word)
	name, _, _ := strings.Cut(word, "/")
	switch {
	case unicode.Is(unicode.Pd, first): // any kind of dash
		return true
	case name == ":" || strings.ContainsAny(name, `="'$(`): // shell syntax
		return false
	case unicode.IsDigit(first) && strings.Trim(name, "0123456789.") == "": // a port or an IPv4 address
		return true
	}
	urlWithoutColon := name != "" && strings.HasPrefix(word, name+"//")
	return strings.Contains(name, ":") || strings.EqualFold(name, "tcp") || urlWithoutColon
}

// addChecks inserts each check after the lines of its group.
func (p *parser) addChecks() {
	p.defaultStartPeriods()
	for _, check := range p.checks {
		levels := p.runLevels(check.Group)
		check.Levels = Levels(strings.Join(levels, ",") + ",")
		if len(levels) > 0 {
			p.addLast(check)
		}
	}
}

// runLevels returns the levels at which a group runs.
func (p *parser) runLevels(group string) (levels []string) {
	for _, l := range p.table.Group(group) {
		if l.Generated() {
			continue
		}
		for _, level := range l.Levels.Names() {
			isRunLevel := level != "stop" && level != "test"
			if isRunLevel && l.Mode != Off && !slices.Contains(levels, level) {
				levels = append(levels, level)
			}
		}
	}
	return levels
}

// Some checks are valid commands for the shell and can only fail there: a URL in quotes, or a check copied
// from a Dockerfile. They are never errors, because a table that has one has to keep running.

var (
	// quotedText matches a text in plain or typographic quotes.
	quotedText = lazy.Regexp(`^["'“„‘]([^"'“”‘’]+)["'”“’]$`)
	// hostFirst matches "localhost", or a URL without its scheme, such as example.com/health.
	hostFirst = lazy.Regexp(`^(?:(?i:localhost)|[\w-]+(?:\.[\w-]+)+/\S*)$`)
	// plainWord matches a word that needs no quotes in the shell.
	plainWord = lazy.Regexp(`^[\w./:@%+,-]+$`)
)

// correctCheck corrects a check whose intent is certain, and returns any other text unchanged. If the text can
// only fail and its intent is uncertain, fix is the advice for a warning.
func correctCheck(text string) (corrected, fix string) {
	words := strings.Fields(text)
	if len(words) == 0 {
		return text, ""
	}
	quoted := quotedText().FindStringSubmatch(text)
	isJSONArray := strings.HasPrefix(text, `["`) || text == "[]"
	switch first := words[0]; {
	case slices.Contains([]string{"CMD", "CMD-SHELL", "HEALTHCHECK"}, first) || isJSONArray:
		corrected = dockerCommand(text)
		fix = "write only the options and the command, such as curl -f http://127.0.0.1/"
	case quoted != nil && !strings.ContainsAny(quoted[1][:1], "/.$") && strings.ContainsAny(quoted[1], ": "):
		// The shell would take the whole quoted text for the name of a program. That can be right only for a path or
		// a variable.
		if kind, _, _ := parseCheck(quoted[1]); kind == CheckHTTP || kind == CheckTCP {
			corrected = quoted[1]
		}
		fix = "write http://HOST/PATH, tcp:PORT or the command without quotes around it"
	case len(words) == 1 && strings.HasPrefix(strings.ToLower(first), "localhost/"):
		corrected, fix = "http://"+first, "write http://HOST/PATH"
	case len(words) == 1 && hostFirst().MatchString(first):
		fix = "write http://HOST/PATH or tcp:HOST:PORT, or the whole path of a command"
	}
	// corrected is still empty, and so invalid, if no case above has found a correction.
	if _, _, ok := parseCheck(corrected); ok {
		return corrected, ""
	}
	return text, fix
}

// dockerCommand returns the command in a health check of a Dockerfile or a Compose file, or "".
func dockerCommand(text string) string {
	first := strings.Fields(text)[0]
	if first == "CMD" || first == "CMD-SHELL" {
		text = strings.TrimSpace(strings.TrimPrefix(text, first))
		if !strings.HasPrefix(text, `["`) {
			return text
		}
	}
	var args []string
	hasNUL := func(arg string) bool { return strings.Contains(arg, "\x00") }
	if json.Unmarshal([]byte(text), &args) != nil || len(args) == 0 || slices.ContainsFunc(args, hasNUL) {
		return ""
	}
	switch args[0] {
	case "CMD-SHELL":
		return strings.Join(args[1:], " ")
	case "CMD":
		args = args[1:]
	case "NONE":
		return ""
	}
	for i, arg := range args {
		if !plainWord().MatchString(arg) {
			args[i] = shellword.Always(arg)
		}
	}
	return strings.Join(args, " ")
}
