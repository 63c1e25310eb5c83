// SPDX-License-Identifier: Apache-2.0

package trust

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/lazy"
)

var (
	// opaque finds quoted text, redirections and comments. Quoted text may be run by another user, as after su -c, and
	// may be a password.
	opaque     = lazy.Regexp(`\\.|'[^']*'|"(?:\\.|[^"\\])*"|\x60[^\x60]*\x60|(?:&>|[<>])[<>&]?\s*[^\s;&|()'"]*|\s#.*`)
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
	// NUL keeps a quoted path in one word, and no command has one.
	line = opaque().ReplaceAllStringFunc(line, func(text string) string {
		switch {
		case quotedPath().MatchString(text):
			return strings.ReplaceAll(text[1:len(text)-1], " ", "\x00")
		case strings.ContainsAny(text[:1], "\\'\"`"):
			return "$"
		}
		return " "
	})
	dir := ""
	for command := range strings.FieldsFuncSeq(line, func(r rune) bool { return strings.ContainsRune(";&|(", r) }) {
		words := commandWords(command)
		for i, word := range namedFiles(words) {
			switch {
			case strings.ContainsAny(word, "$*?~"):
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
			if dir = words[len(words)-1]; !filepath.IsAbs(dir) || strings.ContainsAny(dir, "$*?") {
				dir = ""
			}
		}
	}
	return paths
}

// commandWords returns a simple command from its program on.
func commandWords(command string) []string {
	words := strings.Fields(command)
	for i, word := range words {
		words[i] = strings.ReplaceAll(strings.TrimRight(word, ")"), "\x00", " ")
	}
	for len(words) > 0 {
		switch name := filepath.Base(words[0]); {
		case words[0] != "." && prefix().MatchString(words[0]):
			words = words[1:]
		case name == "flock": // its options, and the lock file
			words = words[min(len(words), 2+slices.IndexFunc(words[1:], func(word string) bool { return !prefix().MatchString(word) })):]
		case name == "o2cb_ctl" && slices.Contains(words, "--"):
			words = words[slices.Index(words, "--")+1:]
		default:
			return words
		}
	}
	return nil
}

// namedFiles returns the program of a command, followed by the arguments that it obeys.
func namedFiles(words []string) (files []string) {
	if len(words) == 0 {
		return nil
	}
	name, files := filepath.Base(words[0]), []string{words[0]}
	for i, word := range words[1:] {
		switch {
		case name == "docker-compose" || name == "docker" && words[1] == "compose":
			if words[i] == "-f" && !slices.Contains(words[:i], "logs") || words[i] == "--file" {
				files = append(files, word)
			}
		case !interpreter().MatchString(name), word == "-c" && !strings.HasSuffix(name, "sh"), word == "-m":
			return files
		case word != "" && word[0] != '-' && strings.ContainsAny(word, "/."):
			return append(files, word)
		}
	}
	return files
}
