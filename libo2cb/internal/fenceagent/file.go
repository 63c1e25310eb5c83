// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"unicode"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
)

// This file reads a node's fence file: one line agent=NAME, and the agent's parameters as name=value lines. The file
// can contain passwords, so errors name a line by its number and do not quote it.

// Dir has one file for each node that can be switched off. The file has the node's name.
const Dir = "/etc/ocfs2/fence"

// MaxFile is the size limit of a file. The agent's input then fits into a pipe.
const MaxFile = 16 << 10

// Load reads the file of a node below a root directory. It runs nothing. The error wraps fs.ErrNotExist if, and only
// if, the node has no file.
func Load(root, node string) (*Device, error) {
	if slices.Contains([]string{"", ".", ".."}, node) || strings.ContainsAny(node, "/\x00") {
		return nil, fmt.Errorf("no file in %s can have the name %q: %w", Dir, node, fs.ErrNotExist)
	}
	root, err := filepath.Abs(cmp.Or(root, "/")) // agents run in another working directory
	if err != nil {
		return nil, fmt.Errorf("find the root directory: %v", err) // not ErrNotExist
	}
	path := rootpath.Join(root, Dir, node)
	// A file that others can read yields both its text and an error. It is still parsed, so that one message can
	// report all its problems.
	saved, readErr := readPrivate(root, path)
	if readErr != nil && saved == "" {
		return nil, readErr
	}
	d, err := parse(path, saved)
	switch {
	case readErr != nil && err != nil:
		return nil, fmt.Errorf("%w; %w", readErr, err)
	case readErr != nil:
		return nil, d.withKnownProblems(readErr)
	case err != nil:
		return nil, err
	}
	d.root = root
	return d, nil
}

// Programs returns the programs that the valid files of a machine name.
func Programs(root string) (paths []string) {
	entries, _ := os.ReadDir(rootpath.Join(root, Dir)) // only root can read it
	for _, entry := range entries {
		if d, err := Load(root, entry.Name()); err == nil {
			paths = append(paths, d.programs()...)
		}
	}
	return paths
}

// programs returns the agent if it is installed, and what it runs because of parameters such as password_script.
func (d *Device) programs() (paths []string) {
	if path, err := d.findProgram(); err == nil {
		paths = append(paths, path)
	}
	for _, p := range d.parameters {
		if strings.HasSuffix(p.key, "_script") || strings.HasSuffix(p.key, "_path") && p.key != "api_path" {
			paths = append(paths, trust.Files(p.value)...)
		}
	}
	return paths
}

// Untrusted returns an error if another user can change the file or one of its programs, directly or through any
// folder above them. The other methods are more lenient: they refuse only if the file, the fence folder or the agent
// itself is unsafe. That is because a node that cannot be fenced blocks the cluster.
func (d *Device) Untrusted() error {
	for _, path := range append(d.programs(), d.Path) {
		if err := trust.CheckBelow(d.root, path); err != nil {
			return err
		}
	}
	return nil
}

// readPrivate reads a file that only root can read or replace. If its only fault is that others can read it, the
// text is returned with the error, so that the errors in its lines can be reported too.
func readPrivate(root, path string) (string, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0) // a FIFO must not block
	if errors.Is(err, fs.ErrPermission) {
		return "", fmt.Errorf("%w; run the command as root", err)
	}
	if err != nil {
		if target, notLink := os.Readlink(path); notLink == nil && errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("%s is a link to %s, which does not exist", path, target)
		}
		return "", err
	}
	defer file.Close()
	var exposed error // set if users other than the owner have access to the file
	info, err := file.Stat()
	switch {
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file", path)
	case info.Mode().Perm()&0o077 != 0:
		exposed = fmt.Errorf("%s has mode %04o, but it can contain a password; type chmod 600 %[1]s",
			path, info.Mode().Perm())
	}
	if err := cmp.Or(trust.CheckAlone(root, path), trust.CheckAlone(root, filepath.Dir(path))); err != nil {
		return "", cmp.Or(exposed, err)
	}
	saved, err := io.ReadAll(io.LimitReader(file, MaxFile+1))
	if err == nil && len(saved) > MaxFile {
		err = fmt.Errorf("%s is larger than %d KiB; it should have a few lines of the form name=value",
			path, MaxFile>>10)
	}
	if err != nil {
		return "", cmp.Or(exposed, err)
	}
	return string(saved), exposed
}

// parameter is a line name=value. Messages name it by its line: a password on a line of its own can look like a name.
type parameter struct {
	name, value string
	key         string // the name in the form in which names are compared
	line        int
	oddity      string // a part of the value that may be a mistake, or ""
}

// lines returns the lines of a file as an editor has saved it.
func lines(saved string) []string {
	text, _ := textfile.Decode(saved)
	if textfile.ReturnsAlone(text) {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	return strings.Split(strings.TrimSuffix(text, "\n"), "\n")
}

// parse reads the text of a node's file.
func parse(path, saved string) (*Device, error) {
	if nul := textfile.FindNUL(path, textfile.DecodeWide(saved)); nul != nil {
		return nil, nul
	}
	d := &Device{Path: path}
	seen := map[string]int{} // the number of the first line with each key
	var problems problemList
	mayNameAgent := false // a line sets the agent, or is so damaged that it might
	for i, line := range lines(saved) {
		p, err := parseLine(line)
		p.line = i + 1
		if unreadable := err != nil && p.key == ""; unreadable || p.key == "agent" {
			mayNameAgent = true
		}
		switch {
		case err != nil:
			problems.add(d.errorAt(p, "%v", err))
			continue
		case p.name == "": // a comment or an empty line
			continue
		case seen[p.key] != 0:
			problems.add(d.duplicate(p, seen[p.key]))
		case p.key == "action":
			problems.add(d.errorAt(p, "the file must not choose the action, because a reboot does not prove that the node is off; remove the line"))
		case p.key != "agent":
			// An ordinary parameter. All cases below are about the line agent=NAME.
			d.parameters = append(d.parameters, p)
		case strings.HasSuffix(p.value, "external/sbd"):
			problems.add(d.errorAt(p, "sbd does not work here; %s", useStorageFencing))
		case !isAgent(p.value) && strings.Contains(p.value, "external/"):
			problems.add(d.errorAt(p, "the plugins of cluster-glue do not work here; use fence_virsh for external/libvirt, fence_ipmilan for external/ipmi "+
				"or fence_vmware_rest for external/vcenter, with the parameters in man 5 o2cb-fence"))
		case !isAgent(p.value):
			problems.add(d.errorAt(p, "the agent's name must begin with fence_, as in agent=fence_pve or agent=/opt/bin/fence_pve"))
		default:
			d.Agent = p.value
		}
		seen[p.key] = cmp.Or(seen[p.key], p.line)
	}
	if !mayNameAgent {
		problems.add(fmt.Errorf("%s names no fence agent; add a line such as agent=fence_pve (see man 5 o2cb-fence)",
			path))
	}
	if len(problems) > 0 {
		return nil, d.withKnownProblems(problems)
	}
	return d, nil
}

// problemList holds all errors of a file.
type problemList []string

// add adds an error, unless it is nil or in the list.
func (l *problemList) add(err error) {
	if err != nil && !slices.Contains(*l, err.Error()) {
		*l = append(*l, err.Error())
	}
}

// Error returns one line, because it goes into logs and into the status.
func (l problemList) Error() string {
	const maxShown = 20 // a fence file normally has fewer lines
	if len(l) > maxShown {
		return fmt.Sprintf("%s; and %d more", strings.Join(l[:maxShown], "; "), len(l)-maxShown)
	}
	return strings.Join(l, "; ")
}

// errorAt returns an error about a line of the file.
func (d *Device) errorAt(p parameter, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", d.Path, p.line, fmt.Sprintf(format, args...))
}

// duplicate returns the error for a parameter that the line numbered first has set already. A repeated agent, ip or
// plug may describe a second power strip, so the error does not advise removing it. Without those lines, the first
// strip would report a running machine as off.
func (d *Device) duplicate(p parameter, first int) error {
	fix := "remove one of the two lines"
	if oneOf(p.key, "agent ip plug") {
		fix = "a node has only one fence device, which must cut all its power: list the outlets of one power strip as in plug=3,4, " +
			"and for a machine on two strips use its management controller"
	}
	return d.errorAt(p, "line %d sets the same parameter; %s", first, fix)
}

// parseLine parses one line of a file. For a comment or an empty line, it returns a parameter without a name. Its
// errors do not quote the line.
func parseLine(line string) (parameter, error) {
	if plain := strings.TrimSpace(textfile.PlainBlanks(line)); plain == "" || plain[0] == '#' {
		return parameter{}, nil
	}
	if !utf8.ValidString(line) {
		return parameter{}, errors.New("the line is not valid UTF-8; save the file as UTF-8")
	}
	// An agent takes a carriage return for the end of a line, and so would read a second parameter.
	if strings.ContainsFunc(strings.TrimSpace(line), func(r rune) bool { return r != '\t' && unicode.IsControl(r) }) {
		return parameter{}, errors.New("the line contains a control character; type it again")
	}
	name, value, found := strings.Cut(line, "=")
	name = strings.TrimPrefix(strings.TrimSpace(textfile.PlainBlanks(name)), "--") // as on the agent's command line
	if !found || !validName().MatchString(name) || len(name) > 64 {
		return parameter{}, errors.New("the line does not have the form name=value")
	}
	unquoted, err := unquote(value)
	return parameter{name: name, key: keyOf(name), value: unquoted, oddity: oddity(strings.TrimSpace(value))}, err
}

// trailingText matches a comment or a second parameter after a value, with or without quotes.
var trailingText = lazy.Regexp(`^([^"'].*|["'].*["'])[\s\p{Zs}]+([#;]|//|[\w-]+=)`)

// oddity describes what looks like a mistake in the text after the equals sign. A password can look the same, so
// the file is accepted, and the description appears only if the agent fails.
func oddity(text string) string {
	switch {
	case trailingText().MatchString(text):
		return "text that looks like a comment or a second parameter"
	case strings.ContainsFunc(text, func(r rune) bool { return unicode.Is(unicode.Cf, r) }):
		return "an invisible character"
	case strings.IndexAny(text, "«»‹›`") == 0:
		return "a kind of quote that is not removed"
	case strings.Trim(text, `"`) == "******":
		return "the stars that crm prints for a password"
	case strings.HasPrefix(text, `"`) && strings.Contains(text, `\"`):
		return "a backslash before a quote"
	}
	return ""
}

// unquote parses the text after the equals sign. There are no escapes.
func unquote(text string) (string, error) {
	value := strings.TrimSpace(text)
	first, _ := utf8.DecodeRuneInString(value)
	switch {
	case first == '"' || first == '\'':
		if len(value) < 2 || value[len(value)-1] != value[0] {
			return "", errors.New("the value begins with a quote but does not end with it; put quotes around the whole value, and a comment on its own line")
		}
		value = value[1 : len(value)-1]
	case strings.ContainsRune("“”„‘’", first):
		return "", errors.New(`the value begins with a typographic quote; use " instead`)
	case strings.Contains(text, " #") || strings.Contains(text, "\t#"):
		return "", errors.New("# after a space can be a comment or part of the value; put the comment on its own line, or the value in quotes")
	}
	if value == "" {
		return "", errors.New("the value is empty; fill it in, or remove the line")
	}
	return value, nil
}

// inputLine returns a parameter as an agent reads it. Agents remove spaces at the end of a line and one pair of
// double quotes. Some that are written in C keep the quotes, so quotes are added only where they are needed.
func inputLine(name, value string) string {
	if value != strings.TrimSpace(value) || strings.HasPrefix(value, `"`) && strings.HasSuffix(value, `"`) {
		value = `"` + value + `"`
	}
	return name + "=" + value + "\n"
}

// validName matches the name of a parameter or of an agent.
var validName = lazy.Regexp(`^[\w.-]+$`)

// isAgent reports whether a value is a name or a clean absolute path that can be an agent. The name must begin with
// fence_. Without that rule, agent=poweroff would switch this machine off as soon as the agent is asked for its
// metadata.
func isAgent(value string) bool {
	name := value
	if filepath.IsAbs(value) && value == filepath.Clean(value) {
		name = filepath.Base(value)
	}
	return validName().MatchString(name) && strings.HasPrefix(name, "fence_")
}
