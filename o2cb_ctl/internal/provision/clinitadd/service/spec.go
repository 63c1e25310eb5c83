// SPDX-License-Identifier: Apache-2.0

// Package service turns the options of "clinit add" into lines of cltab(5), and edits the text of a table.
//
// A service becomes one group of the table, which has two kinds of lines. GROUP:TAG:LEVELS:MODE:COMMAND runs a
// command, and the tag is the name of that line. :::NAME:VALUE is a setting.
package service

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/localdata"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// Option is a flag of "clinit add" without its dashes, and the flag's value.
type Option struct{ Name, Value string }

// trimmed returns the value without the blanks around it. A final blank that is escaped by a backslash belongs to the
// last word. That blank is put in quotes instead, because the table's parser trims lines too.
func (o Option) trimmed() string {
	value := strings.TrimSpace(o.Value)
	_, blanks, _ := strings.Cut(o.Value, value)
	backslashes := len(value) - len(strings.TrimRight(value, `\`))
	if blanks == "" || backslashes%2 == 0 {
		return value
	}
	blank, _ := utf8.DecodeRuneInString(blanks)
	return strings.TrimSuffix(value, `\`) + "'" + string(blank) + "'"
}

// Spec describes a service.
type Spec struct {
	Name    string
	Options []Option // in the order of the command line, which is the order of the start
}

// Values returns the values of an option.
func (s Spec) Values(name string) (all []string) {
	for _, o := range s.Options {
		if o.Name == name {
			all = append(all, o.trimmed())
		}
	}
	return all
}

// Has reports whether the service has one of the options.
func (s Spec) Has(names ...string) bool {
	return slices.ContainsFunc(s.Options, func(o Option) bool { return slices.Contains(names, o.Name) })
}

var (
	validName  = lazy.Regexp(`^[\pL\pN_][\pL\pM\pN_.-]*$`)
	unitSuffix = lazy.Regexp(`\.(service|socket|target|timer|path|mount|automount|swap|slice|scope|device)$`)
	// portCheck matches "[OPTIONS] tcp:PORT". Its groups are the text before the port, and the port.
	portCheck = lazy.Regexp(`^((?:--\S+\s+)*tcp:)(\d+)$`)
	// bracketCheck matches a check with an IPv6 address in brackets; see withZone for its groups.
	bracketCheck = lazy.Regexp(`^((?:--\S+\s+)*(tcp|https?):[^\s[]*\[)([^]]+)(].*)$`)
	// agentParts splits "[OPTIONS] [ocf:][PROVIDER:]TYPE [PARAMETERS]" into four groups.
	agentParts = lazy.Regexp(`^((?:-\S+\s+)*)(?:ocf::?)?(\S+:)?(\S*)(.*)$`)
	unitClass  = lazy.Regexp(`^(?:systemd|service|lsb):`) // as Pacemaker names a unit
	notInTag   = lazy.Regexp(`[^\pL\pN_.@-]+`)
)

// Lines returns the lines of the table. The table's parser finds the errors that Lines does not.
func (s Spec) Lines() ([]string, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	w := writer{group: s.Name, tags: map[string]bool{}}
	for _, o := range s.Options {
		value := o.trimmed()
		if o.Name == "check" {
			value = s.atAddress(value)
		}
		if err := w.option(o.Name, value); err != nil {
			return nil, err
		}
	}
	first := ":::service:" + s.Name
	if s.Has("guest") {
		first = ":::guest:" + s.Name + "=" + shellword.Quote(s.Values("guest")[0])
	}
	lines := slices.Concat([]string{first}, w.lines, w.settings)
	return lines, checkSyntax(lines)
}

// atAddress rewrites the check tcp:PORT so that it connects to the service's first address. Unchanged, it would
// connect to 127.0.0.1, where a server answers even if no client can reach it.
func (s Spec) atAddress(check string) string {
	match := portCheck().FindStringSubmatch(check)
	addresses := s.Values("address")
	if match != nil && len(addresses) > 0 {
		check = match[1] + net.JoinHostPort(hostOf(addresses[0]), match[2])
	}
	for _, address := range addresses {
		check = withZone(check, address)
	}
	return check
}

// withZone adds the interface to a link-local address in the check of a port or a URL. It is unreachable without that.
func withZone(check, address string) string {
	_, link, _ := strings.Cut(address, "@")
	a, err := netip.ParseAddr(hostOf(address))
	match := bracketCheck().FindStringSubmatch(check)
	needsZone := err == nil && a.IsLinkLocalUnicast()
	if !needsZone || link == "" || match == nil {
		return check
	}
	before := match[1]
	scheme := match[2]
	host := match[3]
	after := match[4]
	if checked, _ := netip.ParseAddr(host); checked != a {
		return check
	}
	if scheme == "tcp" {
		return before + host + "%" + link + after
	}
	return before + host + "%25" + link + after
}

// hostOf returns an address without its length and interface.
func hostOf(address string) string {
	return address[:strings.IndexAny(address+"/", "/@")]
}

// check returns an error for an invalid name, an invalid value, or options that contradict each other.
func (s Spec) check() error {
	const maxName = 23
	if !validName().MatchString(s.Name) || len(s.Name) > maxName {
		return fmt.Errorf("%q cannot be the name of a service: use at most %d letters, digits, - and _",
			s.Name, maxName)
	}
	for i, o := range s.Options {
		isForbidden := func(r rune) bool { return unicode.IsControl(r) && r != '\t' }
		switch {
		case strings.TrimSpace(o.Value) == "":
			return fmt.Errorf("--%s is empty", o.Name)
		case strings.ContainsFunc(o.Value, isForbidden) || !utf8.ValidString(o.Value):
			return fmt.Errorf("--%s has a line break, another control character or invalid UTF-8: put longer commands into a script", o.Name)
		case slices.Contains(s.Options[:i], o):
			return fmt.Errorf("--%s %s is given twice", o.Name, o.Value)
		case slices.Contains([]string{"guest", "with", "prefer"}, o.Name) && len(s.Values(o.Name)) > 1:
			return fmt.Errorf("--%s is given twice", o.Name)
		}
	}
	runs := s.Has("unit", "command", "agent", "start", "nfs")
	switch {
	case s.Has("guest") && (runs || s.Has("stop", "test", "volume", "disposable")):
		return errors.New("a guest has no other lines: add them as a second service with --with " + s.Name)
	case !runs && !s.Has("guest"):
		return errors.New("what is " + s.Name +
			" to run? Add --unit, --command, --agent, --guest or --nfs. To change a service, edit /etc/cltab and type clbuild")
	case s.Has("nfs") && s.Has("address"):
		return errors.New("--nfs takes its address from ADDRESS in /etc/hanfs/" + s.Name + ".conf: omit --address")
	}
	return nil
}

// writer collects the lines of one group.
type writer struct {
	group           string
	lines, settings []string
	tags            map[string]bool // in use
}

// line adds a command line. Its tag is the first word of name, with a number if that tag is in use. If the word
// assigns a variable, the tag is "command": every user can see tags, and the value may be secret.
func (w *writer) line(name, levels, mode, command string) {
	word, _, _ := strings.Cut(name, " ")
	base := notInTag().ReplaceAllString(path.Base(word), "")
	if base == "" || strings.Contains(word, "=") {
		base = "command"
	}
	tag := base
	for n := 2; w.tags[tag]; n++ {
		tag = base + "-" + strconv.Itoa(n)
	}
	w.tags[tag] = true
	w.lines = append(w.lines, strings.Join([]string{w.group, tag, levels, mode, command}, ":"))
}

// option adds the lines for one option. An option without a case of its own becomes a setting with the same name.
func (w *writer) option(name, value string) error {
	if class := unitClass().FindString(value); class != "" && (name == "unit" || name == "agent") {
		name, value = "unit", value[len(class):]
	}
	switch name {
	case "guest":
		// Lines writes the guest as the first line of the group.
	case "unit":
		if strings.ContainsAny(value, " ,/") {
			return fmt.Errorf("--unit %s: write the name of one unit, and repeat --unit for the next", value)
		}
		if !unitSuffix().MatchString(value) {
			value += ".service"
		}
		w.line(strings.TrimSuffix(value, ".service"), "", "respawn", "unit:"+value)
	case "command":
		w.line(value, "", "respawn", value)
	case "start":
		w.line("start", "", "wait", value)
	case "stop":
		w.line("stop", "stop,", "wait", value)
	case "test":
		w.line("test", "test,", "test", value)
	case "volume":
		if !path.IsAbs(value) {
			return fmt.Errorf("--volume %s: write the whole path of the mount point, such as /srv/data", value)
		}
		w.line("volume", "test,", "test", "mountpoint -q "+shellword.Quote(path.Clean(value)))
	case "disposable":
		if !path.IsAbs(value) || cltab.CutComment(value) != value {
			return fmt.Errorf("--disposable %s: write the whole path of a folder, such as /var/lib/app, without a comment", value)
		}
		w.line(localdata.Tag, localdata.Levels, string(cltab.Off), path.Clean(value))
	case "agent":
		parts := agentParts().FindStringSubmatch(value)
		options := parts[1]
		provider := cmp.Or(parts[2], "heartbeat:")
		kind := parts[3]
		rest := parts[4]
		w.line(strings.ToLower(kind), "", "ocf", options+provider+kind+rest)
	case "nfs":
		w.line("check", "test,", "test", "hanfs check "+w.group)
		w.line("serve", "", "wait", "hanfs start "+w.group)
		w.line("watch", "", "respawn", "hanfs monitor "+w.group)
		w.line("leave", "stop,", "wait", "hanfs stop "+w.group)
	case "address":
		if _, err := netip.ParseAddr(hostOf(value)); err != nil {
			return fmt.Errorf("--address %s: write an unused IP address, such as 192.0.2.80", value)
		}
		fallthrough
	default:
		w.settings = append(w.settings, ":::"+name+":"+w.group+"="+value)
	}
	return nil
}
