// SPDX-License-Identifier: Apache-2.0

// Package settings reads /etc/hanfs/PACKAGE.conf. The file has a NAME=VALUE on each line, as in a
// shell, but it is never run.
//
// The parser accepts every file that an older version has accepted, because hanfs stop has to read
// the settings of a running package. Package exports has the stricter rules for EXPORT.
package settings

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// Settings describe a package, which is one NFS server of hanfs.
type Settings struct {
	File string // for messages
	Text string // the file as plain UTF-8

	Addresses []string // ADDRESS[/LENGTH][@INTERFACE]
	Exports   []Export
	Skipped   []int  // the numbers of the EXPORT lines that are not served; package exports finds them
	State     string // the directory on the shared volume that has the lock and the lists of clients
	Scope     string // the name by which clients know the server
	Grace     int    // how long clients can reclaim their locks after a start, in seconds
	Interval  int    // the time between two checks of the monitor, in seconds
	Threads   int    // the number of the server's threads
	NFSv3     bool   // serve NFSv3 as well as NFSv4
	Namespace bool   // serve in a network namespace of its own
}

// SafeGrace is the default of GRACE, and the least that is safe, in seconds. After an outage, the NFSv3 lock
// manager of Linux waits up to this long between two attempts to connect (nlm_bind_host in fs/lockd/host.c).
const SafeGrace = 60

// Lease returns the lease time of NFSv4 clients, in seconds. It is a third of the grace period, but at least 20
// s or the whole period if that is shorter.
//
// A Linux client derives its timeouts from the lease time. It gives up a dead connection after one lease, and
// waits up to half a lease before it connects again (nfs4_set_lease_period). So with a lease as long as the
// grace period, a client could return too late, however long both are.
func (s *Settings) Lease() int {
	const least = 20 // a shorter one gains nothing, because Linux keeps a dead connection for at least 18 s
	return max(s.Grace/3, min(s.Grace, least))
}

// Export is an EXPORT line.
type Export struct {
	Line      int
	Directory string // without a trailing slash, as exportfs(8) lists it
	Typed     string // the directory as it was typed
	Clients   []string
}

const maxSize = 4 << 20

// Load reads the settings of a package from a file.
func Load(file, name string) (*Settings, error) {
	f, err := os.Open(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s is missing: to print a sample, type o2cb_ctl hanfs sample %s", file, name)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxSize {
		return nil, fmt.Errorf("%s is larger than 4 MiB: o2cb_ctl hanfs sample %s prints what it should contain", file, name)
	}
	return Parse(file, name, string(text))
}

// Parse reads the settings of a package, as any editor may have saved them. The error has a line
// for each problem.
func Parse(file, name, saved string) (*Settings, error) {
	text, _ := textfile.UTF8(saved)
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u00a0", " ").Replace(text)
	s, err := parse(file, name, text)
	if err == nil {
		return s, nil
	}
	if nul := textfile.FindNUL(file, text); nul != nil {
		return nil, nul
	}
	// Try again with typographic quotes and spaces replaced. That is only a fallback, because the name of a
	// directory can contain such characters.
	if s, again := parse(file, name, textfile.Retyped(text, new(textfile.Forms))); again == nil {
		return s, nil
	}
	return nil, err
}

// SyntaxError is the error of Parse.
type SyntaxError struct {
	error
	Partial *Settings // has the EXPORT lines without errors, for further checks
}

// Directories returns each exported directory once, without those of the skipped lines.
func (s *Settings) Directories() []string {
	var all []string
	seen := map[string]bool{}
	for _, e := range s.Exports {
		if !seen[e.Directory] && !slices.Contains(s.Skipped, e.Line) {
			seen[e.Directory] = true
			all = append(all, e.Directory)
		}
	}
	return all
}

// IPs returns the addresses without their lengths and interfaces.
func (s *Settings) IPs() []string {
	var all []string
	for _, a := range s.Addresses {
		if end := strings.IndexAny(a, "/@"); end >= 0 {
			a = a[:end]
		}
		all = append(all, a)
	}
	return all
}

// NeedRestart returns the names of the settings that differ, and that a running server cannot apply.
func (s *Settings) NeedRestart(other *Settings) []string {
	var names []string
	for name, same := range map[string]bool{
		"ADDRESS":   slices.Equal(s.Addresses, other.Addresses),
		"GRACE":     s.Grace == other.Grace,
		"INTERVAL":  s.Interval == other.Interval,
		"NAMESPACE": s.Namespace == other.Namespace,
		"NFSV3":     s.NFSv3 == other.NFSv3,
		"SCOPE":     s.Scope == other.Scope,
		"STATE":     s.State == other.State,
		"THREADS":   s.Threads == other.Threads,
	} {
		if !same {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

const spaces = " \t"

var (
	shellExport   = lazy.Regexp(`^EXPORT[ \t]+`)
	settingName   = lazy.Regexp(`^[A-Z0-9_]+$`)
	comment       = lazy.Regexp(`[ \t]+#.*$`)
	separator     = lazy.Regexp(`[ \t]+`)
	clientPattern = lazy.Regexp(`^[^()]+(\([^()]*\))?$`)
	scopePattern  = lazy.Regexp(`^[-A-Za-z0-9_.]{1,64}$`)

	// addressParts captures the four numbers of an IPv4 address in groups 1 to 4, and the prefix length in
	// group 5. For IPv6, groups 1 to 4 are empty.
	addressParts = lazy.Regexp(`^(?:(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})|[0-9a-fA-F:.]*:[0-9a-fA-F:.]*)(?:/(\d+))?(?:@[^@ \t]+)?$`)
)

type parser struct {
	Settings
	line     int
	seen     map[string]int // the line of each setting
	problems []error
}

func parse(file, name, text string) (*Settings, error) {
	p := parser{Settings: Settings{
		File:     file,
		Text:     text,
		Scope:    name,
		Grace:    SafeGrace,
		Interval: 10,
		Threads:  8,
	}, seen: map[string]int{}}
	for line := range strings.SplitSeq(text, "\n") {
		p.line++
		line = strings.Trim(line, spaces)
		if line != "" && line[0] != '#' {
			p.assignment(line)
		}
	}
	for _, name := range []string{"STATE", "EXPORT", "ADDRESS"} {
		if p.seen[name] == 0 {
			p.problems = append(p.problems, fmt.Errorf("%s: %s is missing", file, name))
		}
	}
	if len(p.problems) > 0 {
		return nil, &SyntaxError{errors.Join(p.problems...), &p.Settings}
	}
	return &p.Settings, nil
}

func (p *parser) fail(format string, args ...any) {
	p.problems = append(p.problems, fmt.Errorf("%s:%d: %s", p.File, p.line, fmt.Sprintf(format, args...)))
}

// assignment parses one line of the form NAME=VALUE. The value may be in quotes, and a comment may follow it.
func (p *parser) assignment(line string) {
	name, value, found := strings.Cut(line, "=")
	// Names ignore case. Remove a shell's keyword, as in "export GRACE=60".
	name = shellExport().ReplaceAllString(strings.TrimRight(strings.ToUpper(name), spaces), "")
	if !found || !settingName().MatchString(name) {
		p.fail("this is not NAME=VALUE")
		return
	}
	value = strings.TrimLeft(value, spaces)
	if strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'") {
		quote := value[:1]
		inside, rest, closed := strings.Cut(value[1:], quote)
		rest = strings.TrimLeft(rest, spaces)
		if !closed || rest != "" && rest[0] != '#' {
			p.fail("the value of %s does not end with %s", name, quote)
			return
		}
		value = inside
	} else {
		value = comment().ReplaceAllString(value, "")
	}
	if value == "" {
		p.fail("%s has no value", name)
		return
	}
	if !p.set(name, value) {
		p.fail("there is no setting %s: use ADDRESS, EXPORT, STATE, GRACE, NFSV3, NAMESPACE, SCOPE, THREADS or INTERVAL", name)
		return
	}
	if before := p.seen[name]; before != 0 && name != "ADDRESS" && name != "EXPORT" {
		p.fail("%s is already set in line %d", name, before)
	}
	p.seen[name] = p.line
}

// set stores a value, and reports whether the setting exists.
func (p *parser) set(name, value string) bool {
	switch name {
	case "ADDRESS":
		if !isAddress(value) {
			p.fail("ADDRESS=%s is not an IP address: write it like 192.0.2.9, 192.0.2.9/24 or 192.0.2.9/24@eth0", value)
		}
		p.Addresses = append(p.Addresses, value)
	case "EXPORT":
		p.export(value)
	case "STATE":
		p.State = trimSlashes(value)
		if !isPath(p.State) {
			p.fail("STATE=%s is not a directory: write its absolute path, without spaces", value)
		}
	case "SCOPE":
		p.Scope = value
		if !scopePattern().MatchString(value) {
			p.fail("SCOPE=%s is not a valid name: use at most 64 letters, digits, - and .", value)
		}
	case "GRACE":
		p.Grace = decimal(value)
		if p.Grace < 10 {
			p.fail("GRACE=%s must be a number of at least 10; write GRACE=%d", value, SafeGrace)
		}
	case "INTERVAL":
		p.Interval = p.number(name, value)
	case "THREADS":
		p.Threads = p.number(name, value)
	case "NFSV3":
		p.NFSv3 = p.yes(name, value)
	case "NAMESPACE":
		p.Namespace = p.yes(name, value)
	default:
		return false
	}
	return true
}

// export parses the value of EXPORT: a directory and its clients. It stores only a line without errors.
func (p *parser) export(value string) {
	// As in exports(5), a comment can follow the clients.
	value = strings.TrimRight(comment().ReplaceAllString(value, ""), spaces)
	words := separator().Split(value, -1)
	e := Export{Line: p.line, Directory: trimSlashes(words[0]), Typed: words[0], Clients: words[1:]}
	if strings.HasPrefix(value, `"`) {
		p.fail("EXPORT=%s has a directory in quotes: export a directory without spaces in its name, and omit these quotes", value)
		return
	}
	before := len(p.problems)
	if !isPath(e.Directory) {
		p.fail(`EXPORT=%s names no directory: write EXPORT="/srv/data/home 192.0.2.0/24(rw)"`, value)
	}
	for _, client := range e.Clients {
		if !clientPattern().MatchString(client) {
			p.fail(`EXPORT: "%s" is not a client with its options: write 192.0.2.0/24(rw), without a space before the bracket`, client)
		}
	}
	if len(p.problems) == before {
		p.Exports = append(p.Exports, e)
	}
}

func (p *parser) number(name, value string) int {
	n := decimal(value)
	if n < 1 {
		p.fail("%s=%s must be a number of at least 1", name, value)
	}
	return n
}

func (p *parser) yes(name, value string) bool {
	switch strings.ToLower(value) {
	case "yes", "true", "on", "1":
		return true
	case "no", "false", "off", "0": // valid; the result is false
	default:
		p.fail("%s=%s is neither yes nor no", name, value)
	}
	return false
}

// decimal returns the value of a string of digits, at most 2^30-1. It returns 0 for any other string.
func decimal(text string) int {
	if strings.Trim(text, "0123456789") != "" {
		return 0
	}
	n, _ := strconv.ParseUint(text, 10, 30) // on overflow n is the maximum
	return int(n)
}

// isAddress reports whether text has the form ADDRESS[/LENGTH][@INTERFACE]. For an IPv6 address it checks only
// the characters.
func isAddress(text string) bool {
	m := addressParts().FindStringSubmatch(text)
	if m == nil {
		return false
	}
	for _, octet := range m[1:5] {
		if decimal(octet) > 255 {
			return false
		}
	}
	bits := 32
	if m[1] == "" {
		bits = 128
	}
	return m[5] == "" || decimal(m[5]) >= 1 && decimal(m[5]) <= bits
}

func isPath(text string) bool {
	return len(text) > 1 && text[0] == '/' && !strings.ContainsAny(text, spaces)
}

// trimSlashes removes the slash that a shell's completion adds to a directory.
func trimSlashes(path string) string {
	if trimmed := strings.TrimRight(path, "/"); trimmed != "" {
		return trimmed
	}
	return path
}
