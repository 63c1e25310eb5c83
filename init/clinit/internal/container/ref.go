// SPDX-License-Identifier: Apache-2.0

// Package container keeps the Docker containers of a cluster group from running where clinit has not started them.
//
// With a restart policy, Docker starts a container at boot, while another node may run the group on the same data. So
// a [Keeper] removes the policy, and takes over its other task, the restart after a crash. Its rule is to change only
// containers that provably belong to a group: those that a command of the group names, or that have the labels of the
// Compose project which such a command starts.
package container

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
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

// Of returns the containers that a line provably starts. complete is false if a call of docker may start others too.
// The files of units are below root.
func Of(root string, l cltab.Line) (refs []Ref, complete bool) {
	p := parser{complete: true}
	switch {
	case l.Mode == cltab.Off || l.Mode == cltab.Check || l.Mode == cltab.Test || l.Own() != nil:
	case l.Unit() != "":
		p.unit(unitfile.Read(root, l.Unit()))
	default:
		p.script(l.Command, "")
	}
	return p.refs, p.complete
}

type parser struct {
	refs     []Ref
	complete bool
}

// unit reads the ExecStart= of a service. Another user may have a Docker daemon of its own.
func (p *parser) unit(u unitfile.Unit) {
	user := u.Last("Service.User").Value
	if user != "" && user != "root" || slices.ContainsFunc(u.Words("Service.Environment"), redirects().MatchString) {
		return
	}
	prefix, instance, _ := strings.Cut(strings.TrimSuffix(u.Name, ".service"), "@")
	// Any other specifier becomes a variable, whose value is not known.
	expand := strings.NewReplacer("%i", instance, "%p", prefix, "%n", u.Name,
		"%N", strings.TrimSuffix(u.Name, ".service"), "%", "$").Replace
	dir := expand(strings.TrimPrefix(u.Last("Service.WorkingDirectory").Value, "-"))
	if !filepath.IsAbs(dir) || strings.Contains(dir, "$") {
		dir = ""
	}
	p.script(expand(strings.TrimLeft(u.Last("Service.ExecStart").Value, "-+!")), dir)
}

// script reads a shell command that begins in the folder dir, which is "" if it is not known.
func (p *parser) script(text, dir string) {
	if redirects().MatchString(text) {
		p.complete = false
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
			p.complete = false // as through ssh or runuser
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
	case strings.HasPrefix(verb, "-") || !args[0].Literal:
		p.complete = false // an option can select another daemon
	}
}

// isRunFlag reports whether an option of "docker run" has no value.
func isRunFlag(name string) bool {
	return slices.Contains([]string{"-d", "-i", "-t", "-P", "-q", "--detach", "--interactive", "--tty", "--publish-all",
		"--quiet", "--rm", "--init", "--privileged", "--read-only", "--no-healthcheck", "--oom-kill-disable",
		"--sig-proxy", "--disable-content-trust", "--use-api-socket"}, name)
}

func (p *parser) addName(name tablecmd.Word, attached bool) {
	if !name.Literal {
		p.complete = false
		return
	}
	p.refs = append(p.refs, Ref{Name: name.Text, Attached: attached})
}

func (p *parser) compose(args []tablecmd.Word, dir string) {
	global, rest := readOptions(args, func(name string) bool {
		return !slices.Contains([]string{"--compatibility", "--verbose", "--no-ansi", "--all-resources"}, name)
	})
	if len(rest) == 0 || rest[0].Literal && rest[0].Text != "up" && rest[0].Text != "start" {
		return
	}
	ref, proven := composeRef(global, dir)
	_, services := readOptions(rest[1:], func(name string) bool {
		return slices.Contains([]string{"-t", "--timeout", "--wait-timeout", "--scale", "--pull", "--exit-code-from",
			"--attach", "--no-attach"}, name)
	})
	for _, service := range services {
		ref.Services = strings.TrimSpace(ref.Services + " " + service.Text)
	}
	if proven && rest[0].Literal {
		p.refs = append(p.refs, ref)
	}
	// Compose also starts the services on which the named ones depend.
	p.complete = p.complete && proven && rest[0].Literal && len(services) == 0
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
