// SPDX-License-Identifier: Apache-2.0

// Package trust has the rule for files that root runs or takes its configuration from: the file and each folder
// above it belong to root, and no other user can write them. A place is a file, folder or link on the way to such a
// file.
//
// Check a file when it is used. The result then holds until root changes something, because only root can.
package trust

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// Check returns a *[Violation] if a user other than root can change what the path names. It returns
// nil in a process that does not run as root, which has no privilege to protect.
func Check(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return CheckBelow("/", path)
}

// CheckBelow is like [Check] for any user, and for a path in a tree that represents a machine. The
// path includes root. Unless root is "/", the tree may also belong to the current user.
func CheckBelow(root, path string) error {
	w := newWalk(root, path)
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return nil // the folder was removed, so nothing can be created in it
		}
		path = dir + "/" + path // not Join: ".." after a link must stay
	}
	if v := w.follow(path); v != nil {
		return v
	}
	return nil
}

// Violations applies [CheckBelow] to the paths that are not empty, and returns one violation for each place.
func Violations(root string, paths ...string) (all []*Violation) {
	for _, path := range paths {
		if path == "" {
			continue
		}
		v, is := errors.AsType[*Violation](CheckBelow(root, path))
		if is && !slices.ContainsFunc(all, func(old *Violation) bool { return old.Place == v.Place }) {
			all = append(all, v)
		}
	}
	return all
}

// CheckAlone is like [CheckBelow], but checks only the file or folder itself, which must exist. It ignores the
// folders and links on the way. It is for callers that refuse a violation in the file, and only warn of one above
// it.
func CheckAlone(root, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("cannot check who may change %s: %v", path, errors.Unwrap(err))
	}
	w := newWalk(root, path)
	if v := cmp.Or(w.judge(path, info), w.judgeLast(path, info)); v != nil {
		v.Mode &^= fs.ModeSticky // the folder is not a shared one such as /tmp, so Fix should advise chmod
		return v
	}
	return nil
}

const (
	othersWrite = 0o022 // the bits of the group also show what an ACL allows
	maxLinks    = 40    // the kernel's limit
)

// walk resolves a path as the kernel does.
type walk struct {
	root, path string // the root of the machine's tree, and the path that is checked
	user       int    // the ID of a user who is trusted besides root; 0 if there is none
}

func newWalk(root, path string) walk {
	w := walk{root: filepath.Clean(cmp.Or(root, "/")), path: path}
	if w.root != "/" {
		w.user = os.Geteuid()
	} else if info, err := os.Stat("/"); err == nil && inUserNamespace() {
		w.user = int(info.Sys().(*syscall.Stat_t).Uid) // the machine's root has another number here
	}
	return w
}

// inUserNamespace reports whether this process sees other numbers for users than the kernel has. See user_namespaces(7).
var inUserNamespace = sync.OnceValue(func() bool {
	text, err := os.ReadFile("/proc/self/uid_map")
	return err == nil && strings.Join(strings.Fields(string(text)), " ") != "0 0 4294967295"
})

// follow checks each folder and link on the way, and the last file. It stops at a name that is missing or that it
// may not look up. The caller's own access reports that error.
func (w walk) follow(path string) *Violation {
	dir := "/"
	rest := strings.Split(path, "/")
	links := 0
	dirInfo, err := os.Lstat(dir)
	if err != nil {
		return nil
	}
	if v := w.judge(dir, dirInfo); v != nil {
		return v
	}
	for len(rest) > 0 && links <= maxLinks {
		place := filepath.Join(dir, rest[0]) // dir has no links, so ".." is exact
		rest = rest[1:]
		info, err := os.Lstat(place)
		if err != nil {
			break
		}
		if v := w.judge(place, info); v != nil {
			return v
		}
		if info.Mode().Type() != fs.ModeSymlink {
			dir, dirInfo = place, info
			continue
		}
		target, err := os.Readlink(place)
		if err != nil {
			break
		}
		links++
		if filepath.IsAbs(target) {
			dir = "/"
		}
		// Continue with the link's target. The "." makes the next round read dirInfo again, in case dir has
		// changed.
		rest = append([]string{"."}, append(strings.Split(target, "/"), rest...)...)
	}
	return w.judgeLast(dir, dirInfo)
}

// judgeLast refuses a path that ends in a sticky folder, or at a name that is missing there. Any user can add names to it.
func (w walk) judgeLast(place string, info fs.FileInfo) *Violation {
	if info.IsDir() && w.isWritable(place, info.Mode()) && !w.isAbove(place) {
		return w.violation(place, 0, info.Mode())
	}
	return nil
}

// judge applies the rule to one file. Others cannot replace root's entries in a sticky folder, and
// writing to a device such as /dev/null or to a socket does not change it.
func (w walk) judge(place string, info fs.FileInfo) *Violation {
	mode, owner := info.Mode(), int(info.Sys().(*syscall.Stat_t).Uid)
	nonStickyDir := mode.IsDir() && mode&fs.ModeSticky == 0
	changedByWriting := mode.IsRegular() || mode.Type() == fs.ModeNamedPipe || nonStickyDir
	switch {
	case w.isAbove(place):
		return nil
	case owner != 0 && owner != w.user:
		return w.violation(place, owner, mode)
	case w.isWritable(place, mode) && changedByWriting:
		return w.violation(place, 0, mode)
	}
	return nil
}

// isWritable reports whether a mode lets other users write. The group of /var/log does not count, because Ubuntu's
// logger needs that access.
func (w walk) isWritable(place string, mode fs.FileMode) bool {
	return mode&0o002 != 0 || mode&othersWrite != 0 && place != filepath.Join(w.root, "var/log")
}

// systemFolder matches the folders for Violation.system.
var systemFolder = lazy.Regexp(`^/(?:|etc(?:/default|/sysconfig|/hanfs|/ocfs2.*)?|s?bin|run|usr(?:/local)?(?:/s?bin|/lib)?|var(?:/lib(?:/clinit)?)?)$`)

func (w walk) violation(place string, owner int, mode fs.FileMode) *Violation {
	target, _ := os.Readlink(place) // it is empty unless place is a link
	return &Violation{
		Path:   w.path,
		Place:  place,
		Owner:  owner,
		Mode:   mode,
		target: target,
		system: systemFolder().MatchString(filepath.Join("/", strings.TrimPrefix(place, w.root))),
	}
}

// isAbove reports whether a place is outside the machine's tree: its root, or a folder above it.
func (w walk) isAbove(place string) bool {
	return w.root != "/" && (place == "/" || strings.HasPrefix(w.root+"/", place+"/"))
}

// Code and Rule are the code and the expectation of a finding about a violation.
const (
	Code = "untrusted"
	Rule = "a path that only root can change"
)

// Violation is a path that a user other than root can change.
type Violation struct {
	Path  string      // the path that was checked
	Place string      // the file, folder or link on the way that breaks the rule
	Owner int         // the owner of Place if that is the cause, otherwise 0
	Mode  fs.FileMode // the mode of Place

	target string // where Place leads, if it is a symbolic link
	system bool   // Place is a folder of the system or of this project, which no other user needs to write to
}

// Problem says who can change what.
func (v *Violation) Problem() string {
	cause := fmt.Sprintf("has mode %04o", v.Mode.Perm())
	switch {
	case v.Owner != 0:
		cause = fmt.Sprintf("belongs to user %d", v.Owner)
	case v.isShared():
		return fmt.Sprintf("users other than root can create %s, because they can write to %s", v.Path, v.Place)
	}
	place := v.Place
	if place == v.Path {
		place = "it"
	}
	return fmt.Sprintf("users other than root can change %s, because %s %s", v.Path, place, cause)
}

// Fix says what to type. Taking a folder away from its user can break a database or a login, so
// that command comes last, with its condition.
func (v *Violation) Fix() string {
	place := shellword.Quote(v.Place)
	var commands []string
	switch {
	case v.Owner != 0 && v.Mode.Type() == fs.ModeSymlink:
		// With chown -h, uutils before 0.10 would change the folder to which the link leads.
		commands = append(commands, "ln -sfn -- "+shellword.Quote(v.target)+" "+place)
	case v.Owner != 0:
		commands = append(commands, "chown root "+place)
	case v.isShared():
		return otherFolder
	}
	if v.Mode.Type() != fs.ModeSymlink && v.Mode&othersWrite != 0 {
		commands = append(commands, "chmod go-w "+place)
	}
	fix := strings.Join(commands, " && ")
	if v.Mode.IsDir() && v.Place != v.Path && !v.system {
		return otherFolder + ", or, if no other user needs " + place + ", type: " + fix
	}
	return fix
}

const otherFolder = "use a folder that only root can write to"

func (v *Violation) Error() string { return v.Problem() + "; fix: " + v.Fix() }

// isShared reports whether the place is a folder such as /tmp, whose mode must stay as it is.
func (v *Violation) isShared() bool {
	return v.Owner == 0 && v.Mode.IsDir() && v.Mode&fs.ModeSticky != 0
}

// The rest of this file finds the files that a shell command runs, so that callers can check them.

var (
	// opaque matches the text that Files must not search: quoted text, redirections and comments. Quoted text may
	// be run by another user, as after su -c, and may be a password.
	opaque = lazy.Regexp(`\\.|'[^']*'|"(?:\\.|[^"\\])*"|\x60[^\x60]*\x60|(?:&>|[<>])[<>&]?\s*[^\s;&|()'"]*|\s#.*`)
	// quotedPath matches a quoted absolute path without special characters, which is searched all the same.
	quotedPath = lazy.Regexp(`^['"]/[^'"$\x60\\;&|()]*['"]$`)
	// prefix matches the words before a program: those of the shell, and programs that run another one as the same
	// user, with their options, numbers and signals.
	prefix      = lazy.Regexp(`^(?:[-!{].*|\w+=.*|[\d.,]+[smh]?|[A-Z]+|if|then|elif|else|while|until|do|exec|(?:/usr)?(?:/bin/)?(?:env|nice|ionice|chrt|taskset|nohup|setsid|timeout))$`)
	interpreter = lazy.Regexp(`^(?:\.|source|(?:ba|da|k|z)?sh|python[\d.]*|perl|ruby|php[\d.]*|node)$`)
)

// Files returns the files that a line for the shell runs or obeys as its own user: the program of each simple command,
// the script of an interpreter, and the file of Docker Compose. It leaves out what only the shell can know, such as
// the values of variables.
func Files(line string) (paths []string) {
	// Remove the opaque text. Quoted text becomes "$", which is skipped like a variable. In a quoted path, NUL
	// stands for each space, so that the path stays one word. No command contains a NUL.
	line = opaque().ReplaceAllStringFunc(line, func(text string) string {
		switch {
		case quotedPath().MatchString(text):
			return strings.ReplaceAll(text[1:len(text)-1], " ", "\x00")
		case strings.ContainsAny(text[:1], "\\'\"`"):
			return "$"
		}
		return " "
	})
	dir := "" // the directory after the last cd; "" if it is unknown
	for command := range strings.FieldsFuncSeq(line, func(r rune) bool { return strings.ContainsRune(";&|(", r) }) {
		words := commandWords(command)
		for i, word := range namedFiles(words) {
			switch {
			case strings.ContainsAny(word, "$*?~"):
				// Only the shell knows what this expands to.
			case filepath.IsAbs(word):
				paths = append(paths, word)
			case i == 0 && !strings.Contains(word, "/"):
				if path, err := exec.LookPath(word); err == nil && filepath.IsAbs(path) {
					paths = append(paths, path)
				}
			case dir != "":
				paths = append(paths, filepath.Join(dir, word))
			}
		}
		if len(words) > 0 && words[0] == "cd" {
			dir = words[len(words)-1]
			if !filepath.IsAbs(dir) || strings.ContainsAny(dir, "$*?") {
				dir = ""
			}
		}
	}
	return paths
}

// commandWords returns the words of a simple command, beginning with the program that does the work. It skips
// assignments, keywords, and wrappers such as nice, flock and "o2cb_ctl lock".
func commandWords(command string) []string {
	words := strings.Fields(command)
	for i, word := range words {
		words[i] = strings.ReplaceAll(strings.TrimRight(word, ")"), "\x00", " ")
	}
	for len(words) > 0 {
		switch name := filepath.Base(words[0]); {
		case words[0] != "." && prefix().MatchString(words[0]):
			words = words[1:]
		case name == "flock":
			// Skip the word flock, its options, and the lock file that follows them.
			words = words[min(len(words), 2+slices.IndexFunc(words[1:], func(word string) bool {
				return !prefix().MatchString(word)
			})):]
		case name == "o2cb_ctl" && slices.Contains(words, "--"):
			words = words[slices.Index(words, "--")+1:]
		default:
			return words
		}
	}
	return nil
}

// namedFiles returns the program of a command, followed by its script or its files of Docker Compose.
func namedFiles(words []string) (files []string) {
	if len(words) == 0 {
		return nil
	}
	name, files := filepath.Base(words[0]), []string{words[0]}
	// words[i] is the word before word.
	for i, word := range words[1:] {
		switch {
		case name == "docker-compose" || name == "docker" && words[1] == "compose":
			// After "logs", -f means --follow.
			if words[i] == "-f" && !slices.Contains(words[:i], "logs") || words[i] == "--file" {
				files = append(files, word)
			}
		case !interpreter().MatchString(name), word == "-c" && !strings.HasSuffix(name, "sh"), word == "-m":
			// The program is no interpreter, or its code is inline or a module.
			return files
		case word != "" && word[0] != '-' && strings.ContainsAny(word, "/."):
			// The first argument that looks like a path is the script.
			return append(files, word)
		}
	}
	return files
}
