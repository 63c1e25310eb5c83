// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// The setting "guest" makes a libvirt virtual machine a cluster group. The parser generates all lines of that group:
// a test, a start, a check and a stop.

// GuestProgram is the built-in program that controls a libvirt guest. Its arguments are the action
// and the name of the guest. No action is also a verb of o2cb_ctl, which an older binary would run.
const (
	GuestProgram = "clinit-guest"
	GuestTest    = "guest-test"
	GuestStart   = "guest-start"
	GuestCheck   = "guest-check"
	GuestMigrate = "guest-migrate"
	GuestStop    = "guest-stop"
)

// GuestLevel is the level at which a guest runs.
const GuestLevel = "run"

// CodeGuest reports an error in the setting "guest", or in the definition that it names.
const CodeGuest cluster.Code = "cltab-guest"

// Guest holds the value of the setting "guest". Changing it does not restart the guest.
type Guest struct {
	File           string        // the libvirt definition
	URI            string        // libvirt on the destination, with the words NODE and ADDRESS; empty means ssh
	MigrateURI     string        // where the guest's memory is sent, with the same words; may be empty
	StopTimeout    time.Duration // from the ACPI shutdown to the forced stop
	MigrateTimeout time.Duration // when a migration is aborted

	// Proposed is the text that is about to be copied to File. The checks use it in place of the file. Parse leaves it empty.
	Proposed string `json:"-"`
}

// Copied reports whether clbuild copies the definition to the other nodes. That applies to an XML file below /etc,
// unless libvirt owns it. The suffix keeps the text out of files that a shell or cron would run.
func (g Guest) Copied() bool {
	path := filepath.Clean(g.File)
	ownedByLibvirt := strings.HasPrefix(path, "/etc/libvirt/qemu/")
	return strings.HasPrefix(path, "/etc/") && !ownedByLibvirt && strings.HasSuffix(path, ".xml")
}

// CopiedGuests returns one line for each guest whose definition is copied to the other nodes.
func (t *Table) CopiedGuests() []Line {
	notCopied := func(l Line) bool { return l.GuestAction() != GuestStart || !l.Guest.Copied() }
	return slices.DeleteFunc(slices.Clone(t.Lines), notCopied)
}

const (
	defaultGuestStop    = 2 * time.Minute
	defaultGuestMigrate = 10 * time.Minute
	guestStartTimeout   = 5 * time.Minute

	// guestMargin is the time to force a stop, or to abort a migration.
	guestMargin = 90 * time.Second

	guestForm = "NAME=/PATH/NAME.xml"
)

// GuestAction returns the action of a line that the setting "guest" has generated, and "" for any other line.
func (l Line) GuestAction() string {
	rest, is := strings.CutPrefix(l.Command, builtinPrefix+GuestProgram+" ")
	if !is {
		return ""
	}
	action, _, _ := strings.Cut(rest, " ")
	return action
}

func isGuestLine(l Line) bool { return l.GuestAction() != "" }

// Migration returns the line that migrates the guest of l to a node. No table contains it.
func (l Line) Migration(node string) Line {
	l = l.guestLine(GuestMigrate, GuestLevel+",", Once, 0)
	l.Command, l.StopWait = l.Command+" "+node, guestMargin
	return l
}

// guestLine returns the line for one action of the guest of l.
func (l Line) guestLine(action string, levels Levels, mode Mode, timeout time.Duration) Line {
	return Line{
		Group:    l.Group,
		Tag:      action,
		Levels:   levels,
		Mode:     mode,
		Command:  builtinPrefix + GuestProgram + " " + action + " " + l.Group,
		Pos:      l.Pos,
		Timeout:  timeout,
		StopWait: DefaultStopWait,
		Guest:    l.Guest,
	}
}

// addGuests creates a cluster group for each guest. It runs before the other settings, which may name these
// groups.
func (p *parser) addGuests() {
	for _, s := range p.table.settings {
		if s.name != "guest" {
			continue
		}
		p.line, p.Number = s.line, s.number
		name, value, ok := cutAssignment(s.value)
		switch {
		case !ok || !validGuestName(name):
			p.guestError(s.value, textfile.Quote(s.value)+" for guest", guestForm, "write :::guest:"+guestForm)
		case strings.Trim(name, "+0123456789") == "":
			p.guestError(name, "the name "+name+", which virsh takes for the ID of any guest",
				"a name with a letter", "rename the guest")
		case p.groups[name]:
			first := p.table.Group(name)[0].Pos.Line
			p.guestError(name,
				fmt.Sprintf("the guest %s, and line %d has a group of that name", textfile.Quote(name), first),
				"a group that consists of the guest only",
				"remove one of them; put other lines into their own group, and link the two groups with the settings \"with\" and \"after\"")
		default:
			if g, ok := p.readGuest(value); ok {
				p.addGuest(Line{Group: name, Pos: p.pos(""), Guest: g})
			}
		}
	}
}

// validGuestName reports whether a name, which must not be empty, is safe in a table and on a command line.
func validGuestName(name string) bool {
	hasSeparator := strings.ContainsFunc(name, unicode.IsSpace) || strings.ContainsAny(name, ",:")
	return printable(name) && !hasSeparator && name[0] != '-'
}

// addGuest generates the lines of a guest, and declares its group a cluster group that starts at boot. l has only the
// group, the position and the guest.
func (p *parser) addGuest(l Line) {
	const run = GuestLevel + ","
	check := l.guestLine(GuestCheck, run, Check, time.Minute) // a long timeout, so that a busy host does not reboot its guests
	check.Watch = Watch{Interval: 5 * time.Second, Retries: 2}
	const otherLevels = negationPrefix + run + "test"
	p.table.addLine(l.guestLine(GuestTest, "test,", Test, DefaultTestTimeout))
	p.table.addLine(l.guestLine(GuestStart, run, Wait, guestStartTimeout))
	p.table.addLine(check)
	p.table.addLine(l.guestLine(GuestStop, otherLevels, Wait, l.Guest.StopTimeout+guestMargin))
	p.groups[l.Group] = true
	p.table.checked[l.Group] = true
	p.table.Boot[l.Group] = GuestLevel
	_ = p.cluster(setting{value: l.Group}) // the name is printable; a long one becomes a finding
}

func (p *parser) guestError(at, found, expected, fix string) {
	p.report(at, cluster.SeverityError, CodeGuest, found, expected, fix)
}

// readGuest reads the file and the options, in any order.
func (p *parser) readGuest(value string) (Guest, bool) {
	g := Guest{StopTimeout: defaultGuestStop, MigrateTimeout: defaultGuestMigrate}
	words, bad := splitWords(value)
	if bad != nil {
		p.guestError(bad.at, bad.found, guestForm, bad.fix)
		return g, false
	}
	for _, w := range words {
		switch {
		case strings.HasPrefix(w.text, "-"):
			if err := g.option(w.text); err != nil {
				name, _, _ := strings.Cut(w.text, "=")
				p.guestError(w.suffix, "a wrong option or value at "+textfile.Quote(name),
					"--NAME=VALUE without a space", "write "+err.Error())
				return g, false
			}
		case g.File != "":
			p.guestError(w.suffix, "a second file, "+textfile.Quote(w.text), "one file",
				"write a line for each guest, and put a path with spaces in quotes")
			return g, false
		case !filepath.IsAbs(w.text):
			p.guestError(w.suffix, "the relative path "+textfile.Quote(w.text), guestForm,
				"write the whole path of the guest's definition")
			return g, false
		default:
			g.File = w.text
		}
	}
	if g.File == "" {
		p.guestError(value, "a guest without a file", guestForm, "add the path of the guest's definition")
	}
	return g, g.File != ""
}

// option sets an option. The text of the error shows the expected form.
func (g *Guest) option(text string) error {
	name, value, _ := strings.Cut(text, "=")
	d, err := parseDuration(value)
	ok := err == nil && d > 0
	switch name {
	case "--stop-timeout":
		g.StopTimeout = d
	case "--migrate-timeout":
		g.MigrateTimeout = d
	case "--uri":
		g.URI = value
		if !namesDestination(value, "qemu") {
			return errors.New("--uri=qemu+tls://NODE/system; clinit replaces the word NODE or ADDRESS")
		}
		return nil
	case "--migrate-uri":
		g.MigrateURI = value
		if !namesDestination(value, "tcp", "rdma") {
			return errors.New("--migrate-uri=tcp://NODE; clinit replaces the word NODE or ADDRESS")
		}
		return nil
	default:
		ok = false
	}
	if !ok {
		return errors.New("one of --stop-timeout=2m --migrate-timeout=10m --uri=qemu+ssh://NODE/system --migrate-uri=tcp://ADDRESS")
	}
	return nil
}

// namesDestination reports whether a URI has one of the schemes, and a host that differs for each destination.
func namesDestination(uri string, schemes ...string) bool {
	u, err := url.Parse(uri)
	if err != nil {
		return false
	}
	driver, _, _ := strings.Cut(u.Scheme, "+")
	return slices.Contains(schemes, driver) && (strings.Contains(u.Host, "NODE") || strings.Contains(u.Host, "ADDRESS"))
}

// resemblesGuest reports whether an unknown setting is a misspelt "guest".
func resemblesGuest(s setting) bool {
	namesXML := strings.Contains(strings.ToLower(s.value), ".xml")
	return namesXML || textfile.Nearest(letters(s.name), []string{"guest"}) != ""
}
