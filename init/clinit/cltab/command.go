// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// This file examines the shell commands of lines. It does not parse the shell's syntax, but matches common forms with
// regular expressions.
//
// clinit stops a line by signalling the processes in its cgroup. A command escapes if it starts processes outside
// that cgroup, as "systemctl start" does. Such a service would keep running after its group has moved, so the parser
// warns about it.

// unitName matches the name of a unit. See systemd.unit(5).
var unitName = lazy.Regexp(`^[-a-zA-Z0-9:_.\\]+(@[-a-zA-Z0-9:_.\\]*)?\.[a-z]+$`)

// firstProgram finds the program at the beginning of a simple command. It gives up at quotes, so that no part of a
// password is taken for a program.
var firstProgram = lazy.Regexp(`^\s*(?:\w+=[\w./:,@+-]*\s+)*(?:exec\s+)?(/[\w./+-]+|\w[\w.+-]*)(?:\s+[^\s(]|\s*$)`)

// Program returns the program with which the line's command begins, or "" if that is not certain or if the command
// can succeed without it.
func (l Line) Program() string {
	match := firstProgram().FindStringSubmatch(l.Command)
	if match == nil || strings.Contains(l.Command, "||") || strings.Contains(match[0], "PATH=") {
		return ""
	}
	if match[1] == "source" { // a command of bash, which /bin/sh may lack
		return ""
	}
	return match[1]
}

// mountTest matches mountpoint(1) with a literal path, which is plain or in quotes. \x60 is the backquote.
var mountTest = lazy.Regexp(`^\s*(?:/\S*/)?mountpoint\s+(?:-q\s+)?` +
	`(?:(/[^\s'"\\$\x60&|;<>()*?[\]{}]*)|'(/(?:[^']|'\\'')*)'|"(/[^"\\$\x60]*)")\s*$`)

// MountPoint returns the path that the line tests with mountpoint(1) before its group starts, or "".
func (l Line) MountPoint() string {
	if l.Mode == Test && l.Levels.Has("test") {
		if match := mountTest().FindStringSubmatch(l.Command); match != nil {
			// Only one submatch is set: the plain path, the one in single quotes, or the one in double quotes.
			return filepath.Clean(match[1] + strings.ReplaceAll(match[2], `'\''`, "'") + match[3])
		}
	}
	return ""
}

// commandStart matches the beginning of a command within a shell line, including its directory.
const commandStart = `(?:^|[;&|(]|\s)(?:\S*/)?`

// containerEngines matches the programs that run containers outside the cgroup of their line.
const containerEngines = `(?:docker|podman|nerdctl)`

// unitFix is the advice to use a unit. It names the mode too, because a line of mode wait cannot have a unit.
const unitFix = "write respawn:unit:NAME.service as the mode and the command"

// unitClass reports whether a resource class of Pacemaker corresponds to a systemd unit.
func unitClass(class string) bool { return class == "systemd" || class == "service" || class == "lsb" }

// escape describes a command that starts processes in another cgroup, where stopping the line does not reach them.
type escape struct {
	keyword string // every match of pattern contains it
	pattern func() *regexp.Regexp
	what    string // names the command in the warning
	fix     string
}

// matches reports whether a command is of this kind. Each command of clinit parses the table, and the patterns are
// slow. So they are compiled and run only for the few commands that have their keyword.
func (e escape) matches(command string) bool {
	if !strings.Contains(command, e.keyword) {
		return false
	}
	return e.pattern().MatchString(command + " ") // the patterns expect a blank after the last word
}

// runuserFix is the advice for a command that opens a login session.
const runuserFix = "write runuser -u USER -- COMMAND, or setpriv"

// escapes returns the commands that always leave the cgroup.
var escapes = sync.OnceValue(func() []escape {
	return []escape{
		{"systemctl", lazy.Regexp(commandStart + `systemctl\s(?:.*\s)?(?:re)?start\s`), "systemctl start", unitFix},
		{"start", lazy.Regexp(commandStart + `service\s+\S+\s+(?:re)?start\b`), "service NAME start", unitFix},
		{"systemd-run", lazy.Regexp(commandStart + `systemd-run\s`), "systemd-run", "write the command without it"},
		{"su", lazy.Regexp(commandStart + `su\s`), "su", runuserFix},
		{"runuser", lazy.Regexp(commandStart + `runuser\s+(?:(?:-?[^-\s]\S*|--\S+)\s+)*?(?:-|-l|--login)\s`),
			"runuser -l", runuserFix},
	}
})

// checkCommand reports commands that clinit could start and not stop.
func (p *parser) checkCommand(l Line) {
	if l.Own() != nil {
		return
	}
	if l.Mode != Off && strings.HasPrefix(l.Command, heartbeatProvider) {
		p.report(l.Command, cluster.SeverityWarning, CodeAgent, "a resource agent that would be run as a shell command",
			"the mode ocf", "write ocf instead of "+string(l.Mode))
	}
	if class, _, named := strings.Cut(l.Command, ":"); l.Mode != Off && named && unitClass(class) {
		p.report(l.Command, cluster.SeverityWarning, CodeUnit,
			"a Pacemaker resource that would be run as a shell command", "unit:NAME.service", unitFix)
	}
	if unit := l.Unit(); unit != "" || l.Command == unitPrefix {
		switch {
		case !unitName().MatchString(unit):
			p.report(l.Command, cluster.SeverityError, CodeUnit, "the unit "+textfile.Quote(unit),
				"unit:NAME.service", "write the unit's whole name, as systemctl prints it")
		case l.Mode == Test || l.Mode == Wait:
			p.report(l.Command, cluster.SeverityError, CodeUnit,
				"a unit in a line of mode "+string(l.Mode), "once or respawn",
				"write respawn: the next line starts when the unit is active")
		}
		return
	}
	for _, e := range escapes() {
		if e.matches(l.Command) {
			p.reportEscape(l, e)
			return
		}
	}
}

func (p *parser) reportEscape(l Line, e escape) {
	p.report(l.Command, cluster.SeverityWarning, CodeEscapes, e.what+", whose processes clinit cannot stop",
		"a command that stays in its line's cgroup", e.fix)
}

// managerCommands returns the commands that ask another daemon to run something. They are safe if the group has a
// line for the level stop.
var managerCommands = sync.OnceValue(func() []escape {
	const fix = "add a line for the level stop that ends it: GROUP:TAG:stop,:wait:"
	compose := "(?:" + containerEngines + `\s+(?:\S+\s+)*?compose|(?:docker|podman)-compose)`
	return []escape{
		{"start", lazy.Regexp(commandStart + `(?:invoke-rc\.d|rc-service)\s+\S+\s+(?:re)?start\b`),
			"an init script", unitFix},
		{"start", lazy.Regexp(`/etc/(?:rc\.d/)?init\.d/\S+\s+(?:re)?start\b`), "an init script", unitFix},
		{"pg_ctlcluster", lazy.Regexp(commandStart + `pg_ctlcluster\s(?:.*\s)?(?:re)?start\s`), "pg_ctlcluster",
			"write respawn:unit:postgresql@VERSION-NAME.service as the mode and the command"},
		{"run", lazy.Regexp(commandStart + containerEngines + `\s+(?:container\s+)?run\s(?:.*\s)?(?:-\w*d\w*|--detach)\s`),
			"docker run -d", "write the command without -d, in a respawn line; or " + fix + "docker stop NAME"},
		{"compose", lazy.Regexp(commandStart + compose + `\s(?:.*\s)?up\s(?:.*\s)?(?:-\w*d\w*|--detach|--wait)\s`),
			"docker compose up -d", fix + "docker compose -f FILE down"},
		{"compose", lazy.Regexp(commandStart + compose + `\s(?:.*\s)?(?:re)?start\s`),
			"docker compose start", fix + "docker compose -f FILE stop"},
		{"start", lazy.Regexp(commandStart + containerEngines + `\s+(?:container\s+)?(?:re)?start\s`),
			"docker start", fix + "docker stop NAME"},
		{"start", lazy.Regexp(commandStart +
			`(?:lxc-start|(?:lxc|incus|virsh|machinectl|supervisorctl|sv|pct|qm)\s+(?:\S+\s+)*?(?:re)?start)\s`),
			"a command of another manager", fix + "COMMAND"},
	}
})

// checkContainers warns about each of managerCommands in a group that has no line for the level stop.
func (p *parser) checkContainers() {
	stops := make(map[string]bool) // by group: it has a line for the level stop
	for _, l := range p.table.Lines {
		stops[l.Group] = stops[l.Group] || l.Mode != Off && l.Levels.Has("stop")
	}
	for _, l := range p.table.Lines {
		isShellCommand := l.Unit() == "" && l.Own() == nil
		if !isShellCommand || l.Mode == Off || stops[l.Group] {
			continue
		}
		for _, e := range managerCommands() {
			if e.matches(l.Command) {
				p.line, p.Number = l.Command, l.Pos.Line
				p.reportEscape(l, e)
				break
			}
		}
	}
}
