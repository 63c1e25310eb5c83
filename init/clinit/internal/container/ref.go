// SPDX-License-Identifier: Apache-2.0

// Package container keeps the Docker containers of a cluster group from running where clinit has not started them.
//
// With a restart policy, Docker starts a container at boot, while another node may run the group on the same data. So
// a [Keeper] removes the policy, and takes over its other task, the restart after a crash. Its rule is to change only
// containers that provably belong to a group: those that a command of the group names, or that have the labels of the
// Compose project which such a command starts. The group must also stop them, because a start line may just make sure
// that a container runs which each node has for itself.
package container

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/internal/message/tablecmd"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// Ref identifies the containers that one command starts. It has either Name, or fields for Compose.
type Ref struct {
	Name     string
	Attached bool // the command ends when that container does

	Project  string // "": the command leaves the name to Compose
	Files    string // the absolute paths of the Compose files, separated by commas
	Dir      string // the project's folder; only without Files
	Services string // separated by spaces; "": all
}

// String names the containers in a message. It is empty for the zero Ref.
func (r Ref) String() string {
	switch {
	case r == Ref{}:
		return ""
	case r.Name != "":
		return "the container " + r.Name
	}
	return "a container of " + cmp.Or(r.Project, r.Files, r.Dir)
}

// redirects matches the variables that select another daemon or another project.
var redirects = lazy.Regexp(`\b(?:DOCKER_(?:HOST|CONTEXT|CONFIG)|COMPOSE_(?:FILE|PROJECT_NAME))\b`)

// Starts describes the containers that a line starts.
type Starts struct {
	Refs     []Ref // those that provably belong to its group
	Complete bool  // no call of docker starts any others

	Commands []string // the line's command, or those of its unit
	Files    []string // the Compose files that it may use; some need not exist
}

// Of returns the containers that a line of a table starts. The files of units are below root.
func Of(root string, table *cltab.Table, l cltab.Line) Starts {
	p := parse(root, l)
	if len(p.starts) == 0 {
		return p.Starts
	}
	stops := p.ends
	var profiles []Ref
	for _, other := range table.Lines {
		o := parse(root, other)
		profiles = append(profiles, o.profiles...)
		if other.Group == l.Group && other.Levels.Has(group.StopLevel) {
			stops = append(stops, o.stops...)
		}
	}
	for _, start := range p.starts {
		// No label tells the containers of another line's profile from the rest of the project.
		if start.Services == "" && slices.ContainsFunc(profiles, start.sameProject) {
			p.Complete = false
			continue
		}
		refs, all := start.stoppedBy(stops)
		p.Refs = append(p.Refs, refs...)
		p.Complete = p.Complete && all
	}
	return p.Starts
}

// stoppedBy returns those of the containers of r that some commands stop, and whether these are all.
func (r Ref) stoppedBy(stops []Ref) (refs []Ref, all bool) {
	if r.Name != "" {
		if slices.ContainsFunc(stops, func(stop Ref) bool { return stop.Name == r.Name }) {
			return []Ref{r}, true
		}
		return nil, false
	}
	same := slices.DeleteFunc(slices.Clone(stops), func(stop Ref) bool { return !r.sameProject(stop) })
	if whole := slices.IndexFunc(same, func(stop Ref) bool { return stop.Services == "" }); whole >= 0 {
		same = same[whole : whole+1]
	} else if len(same) == 0 && r.Project == "" {
		// The files may declare the name that a stop uses. The labels of the containers will show that.
		same = slices.DeleteFunc(slices.Clone(stops), func(stop Ref) bool { return stop.Project == "" || stop.folder() != "" })
	}
	for _, stop := range same {
		part := r
		part.Project = cmp.Or(r.Project, stop.Project)
		if stop.Services != "" {
			isOther := func(name string) bool { return r.Services != "" && !slices.Contains(strings.Fields(r.Services), name) }
			part.Services = strings.Join(slices.DeleteFunc(strings.Fields(stop.Services), isOther), " ")
			if part.Services == "" {
				continue
			}
		}
		all = all || stop.Services == ""
		if !slices.Contains(refs, part) {
			refs = append(refs, part)
		}
	}
	return refs, all
}

// sameProject reports whether two commands of Compose select the same project.
func (r Ref) sameProject(other Ref) bool {
	switch {
	case r.Name != "" || other.Name != "":
		return false
	case r.Project != "" || other.Project != "":
		return cmp.Or(r.Project, defaultProject(r.folder())) == cmp.Or(other.Project, defaultProject(other.folder()))
	case r.Files != "" && other.Files != "":
		return r.firstFile() == other.firstFile()
	}
	return r.folder() == other.folder()
}

func (r Ref) firstFile() string {
	first, _, _ := strings.Cut(r.Files, ",")
	return first
}

// folder returns the folder of a project, or "" if only its name is known.
func (r Ref) folder() string {
	if r.Files != "" {
		return filepath.Dir(r.firstFile())
	}
	return r.Dir
}

// parser collects the calls of docker in one line.
type parser struct {
	Starts
	starts   []Ref
	stops    []Ref // what its commands stop
	ends     []Ref // what stops with the line itself: by the signal to an attached command, or by a unit's ExecStop=
	profiles []Ref // the projects of which it starts a profile

	hasProfiles bool // COMPOSE_PROFILES is set
}

func parse(root string, l cltab.Line) parser {
	p := parser{Starts: Starts{Complete: true}}
	switch {
	case l.Mode == cltab.Off || l.Mode == cltab.Check || l.Mode == cltab.Test || l.Own() != nil:
	case l.Unit() != "":
		p.unit(unitfile.Read(root, l.Unit()))
	default:
		p.script(l.Command, "")
	}
	return p
}

// unit reads the commands of a service.
func (p *parser) unit(u unitfile.Unit) {
	prefix, instance, _ := strings.Cut(strings.TrimSuffix(u.Name, ".service"), "@")
	// Any other specifier becomes a variable, whose value is not known.
	expand := strings.NewReplacer("%i", instance, "%p", prefix, "%n", u.Name,
		"%N", strings.TrimSuffix(u.Name, ".service"), "%", "$").Replace
	dir := expand(strings.TrimPrefix(u.Last("Service.WorkingDirectory").Value, "-"))
	if !filepath.IsAbs(dir) || strings.Contains(dir, "$") {
		dir = ""
	}
	environment := strings.Join(u.Words("Service.Environment"), " ")
	p.hasProfiles = strings.Contains(environment, profilesVariable)
	read := func(into *parser, keys ...string) {
		for _, key := range keys {
			for _, command := range u.All("Service." + key) {
				into.script(expand(strings.TrimLeft(command, "-+!")), dir)
			}
		}
	}
	read(p, "ExecStartPre", "ExecStart", "ExecStartPost")
	var stop parser
	read(&stop, "ExecStop", "ExecStopPost")
	p.ends = append(p.ends, stop.stops...)

	// Another user may have a Docker daemon of its own.
	if user := u.Last("Service.User").Value; user != "" && user != "root" || redirects().MatchString(environment) {
		p.starts = nil
		p.stops = nil
		p.Complete = false
	}
}

const profilesVariable = "COMPOSE_PROFILES"

// script reads a shell command that begins in the folder dir, which is "" if it is not known.
func (p *parser) script(text, dir string) {
	p.Commands = append(p.Commands, text)
	p.hasProfiles = p.hasProfiles || strings.Contains(text, profilesVariable)
	if redirects().MatchString(text) {
		p.Complete = false
		return
	}
	for _, c := range tablecmd.Split(text) {
		program, args := filepath.Base(c.Words[0].Text), c.Words[1:]
		switch {
		case program == "cd" && len(args) == 1:
			dir = resolve(dir, args[0])
		case program == "cd" || program == "pushd":
			dir = ""
		case program == "docker-compose":
			p.compose(args, dir)
		case program == "docker":
			p.docker(args, dir)
		case slices.ContainsFunc(args, func(w tablecmd.Word) bool { return callsDocker().MatchString(w.Text) }):
			p.Complete = false // as through ssh or runuser
		}
	}
}

var callsDocker = lazy.Regexp(`(?:^|[\s/])docker(?:-compose)?(?:\s|$)`)

// resolve returns the absolute form of a path, or "" if that is not known.
func resolve(dir string, path tablecmd.Word) string {
	switch {
	case !path.Literal || path.Text == "-":
		return ""
	case filepath.IsAbs(path.Text):
		return filepath.Clean(path.Text)
	case dir == "":
		return ""
	}
	return filepath.Join(dir, path.Text)
}

func (p *parser) docker(args []tablecmd.Word, dir string) {
	if len(args) > 0 && args[0].Text == "container" {
		args = args[1:]
	}
	if len(args) == 0 {
		return
	}
	switch verb := args[0].Text; {
	case verb == "compose":
		p.compose(args[1:], dir)
	case verb == "run" || verb == "create":
		options, _ := readOptions(args[1:], func(name string) bool { return !isRunFlag(name) })
		attached := verb == "run" && !options.has("-d", "--detach")
		p.addName(options.last("--name"), attached)
	case verb == "start":
		options, names := readOptions(args[1:], func(name string) bool { return name == "--detach-keys" })
		for _, name := range names {
			p.addName(name, options.has("-a", "--attach"))
		}
	case verb == "stop" || verb == "kill" || verb == "rm":
		_, names := readOptions(args[1:], stopOptionHasValue)
		for _, name := range names {
			if name.Literal {
				p.stops = append(p.stops, Ref{Name: name.Text})
			}
		}
	case strings.HasPrefix(verb, "-") || !args[0].Literal:
		p.Complete = false // an option can select another daemon
	}
}

func stopOptionHasValue(name string) bool {
	return slices.Contains([]string{"-t", "--time", "--timeout", "-s", "--signal", "--rmi"}, name)
}

// isRunFlag reports whether an option of "docker run" has no value.
func isRunFlag(name string) bool {
	return slices.Contains([]string{"-d", "-i", "-t", "-P", "-q", "--detach", "--interactive", "--tty", "--publish-all",
		"--quiet", "--rm", "--init", "--privileged", "--read-only", "--no-healthcheck", "--oom-kill-disable",
		"--sig-proxy", "--disable-content-trust", "--use-api-socket"}, name)
}

func (p *parser) addName(name tablecmd.Word, attached bool) {
	if !name.Literal {
		p.Complete = false
		return
	}
	p.starts = append(p.starts, Ref{Name: name.Text, Attached: attached})
	if attached {
		p.ends = append(p.ends, Ref{Name: name.Text})
	}
}

func (p *parser) compose(args []tablecmd.Word, dir string) {
	global, rest := readOptions(args, func(name string) bool {
		return !slices.Contains([]string{"--compatibility", "--verbose", "--no-ansi", "--all-resources"}, name)
	})
	if len(rest) == 0 {
		return
	}
	ref, proven := composeRef(global, dir)
	switch verb := rest[0].Text; {
	case !rest[0].Literal:
		p.Complete = false
	case verb == "up" || verb == "start":
		options, services := readOptions(rest[1:], func(name string) bool {
			return slices.Contains([]string{"-t", "--timeout", "--wait-timeout", "--scale", "--pull", "--exit-code-from",
				"--attach", "--no-attach"}, name)
		})
		ref.Services = joinWords(services)
		p.Files = append(p.Files, ref.possibleFiles()...)
		if proven && (p.hasProfiles || global.has("--profile")) {
			p.profiles = append(p.profiles, ref)
			proven = false
		}
		// Compose also starts the services on which the named ones depend.
		p.Complete = p.Complete && proven && len(services) == 0
		if !proven {
			return
		}
		p.starts = append(p.starts, ref)
		if verb == "up" && !options.has("-d", "--detach", "--wait", "--no-start") {
			p.ends = append(p.ends, ref)
		}
	case proven && slices.Contains([]string{"down", "stop", "kill", "rm"}, verb):
		// For rm, -s means --stop.
		_, services := readOptions(rest[1:], func(name string) bool { return verb != "rm" && stopOptionHasValue(name) })
		ref.Services = joinWords(services)
		p.stops = append(p.stops, ref)
	}
}

func joinWords(words []tablecmd.Word) string {
	var texts []string
	for _, w := range words {
		texts = append(texts, w.Text)
	}
	return strings.Join(texts, " ")
}

// possibleFiles returns the files of a project, or those for which Compose looks in its folder.
func (r Ref) possibleFiles() (files []string) {
	if r.Dir == "" {
		return strings.FieldsFunc(r.Files, func(c rune) bool { return c == ',' })
	}
	for _, name := range []string{"compose", "compose.override", "docker-compose", "docker-compose.override"} {
		files = append(files, filepath.Join(r.Dir, name+".yaml"), filepath.Join(r.Dir, name+".yml"))
	}
	return files
}

// composeRef returns the project that the options of Compose select, and whether that is certain.
func composeRef(global options, dir string) (ref Ref, proven bool) {
	var files []string
	folder := dir
	for _, o := range global {
		switch o.name {
		case "-f", "--file":
			files = append(files, resolve(dir, o.value))
		case "-p", "--project-name":
			ref.Project = o.value.Text
			if !o.value.Literal {
				return ref, false
			}
		case "--project-directory":
			folder = resolve(dir, o.value)
		case "-H", "--host", "-c", "--context":
			return ref, false
		}
	}
	ref.Files = strings.Join(files, ",")
	if files == nil {
		ref.Dir = folder
	}
	return ref, ref != Ref{} && !slices.Contains(files, "")
}

type option struct {
	name  string
	value tablecmd.Word
}

type options []option

func (all options) has(names ...string) bool {
	return slices.ContainsFunc(all, func(o option) bool { return slices.Contains(names, o.name) })
}

func (all options) last(name string) (value tablecmd.Word) {
	for _, o := range all {
		if o.name == name {
			value = o.value
		}
	}
	return value
}

// readOptions returns the options at the beginning of some arguments, and the arguments after them.
func readOptions(args []tablecmd.Word, hasValue func(name string) bool) (all options, rest []tablecmd.Word) {
	for len(args) > 0 && len(args[0].Text) > 1 && args[0].Text[0] == '-' {
		word := args[0]
		args = args[1:]
		name, value, inline := strings.Cut(word.Text, "=")
		if !strings.HasPrefix(name, "--") {
			// Several short options can share a word, as in -itp80:80.
			letters := word.Text[1:]
			for len(letters) > 1 && !hasValue("-"+letters[:1]) {
				all = append(all, option{name: "-" + letters[:1]})
				letters = letters[1:]
			}
			name = "-" + letters[:1]
			value = strings.TrimPrefix(letters[1:], "=")
			inline = value != ""
		}
		o := option{name, tablecmd.Word{Text: value, Literal: word.Literal}}
		if !inline && hasValue(name) && len(args) > 0 {
			o.value = args[0]
			args = args[1:]
		}
		all = append(all, o)
	}
	return all, args
}
