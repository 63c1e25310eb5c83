// SPDX-License-Identifier: Apache-2.0

package tablecmd

import (
	"slices"
	"strings"
)

// Word is a word of a shell command.
type Word struct {
	Text    string // without its quotes
	Literal bool   // the shell does not expand it
}

// Simple is a program with its arguments.
type Simple struct {
	Words []Word // never empty; without redirections, and without the assignments and keywords before the program
	End   int    // the offset after the last word
}

// Split returns the simple commands of a text for the shell, in their order. It does not look into command
// substitutions. It returns nil if a quote is not closed.
func Split(text string) (all []Simple) {
	var current Simple
	finish := func() {
		if len(current.Words) > 0 {
			all = append(all, current)
		}
		current = Simple{}
	}
	redirected := false // the next word is the target of a redirection
	for at := 0; at < len(text) && text[at] != '#'; {
		switch c := text[at]; {
		case c == ' ' || c == '\t':
			at++
		case c == '<' || c == '>', redirected && c == '&':
			redirected = true
			at++
		case strings.IndexByte(";&|()\n", c) >= 0:
			finish()
			at++
		default:
			word, size := readWord(text[at:])
			if size < 0 {
				return nil
			}
			at += size
			isNumber := strings.Trim(word.Text, "0123456789") == ""
			isDescriptor := isNumber && at < len(text) && (text[at] == '<' || text[at] == '>')
			if !redirected && !isDescriptor && (len(current.Words) > 0 || !precedesProgram(word.Text)) {
				current.Words = append(current.Words, word)
				current.End = at
			}
			redirected = false
		}
	}
	finish()
	return all
}

// precedesProgram reports whether a word at the beginning of a command is an assignment or a keyword.
func precedesProgram(word string) bool {
	name, _, assigns := strings.Cut(word, "=")
	return assigns && !strings.Contains(name, "/") ||
		slices.Contains([]string{"exec", "env", "!", "{", "if", "then", "elif", "else", "while", "until", "do"}, word)
}

// readWord returns the first word of a text and its length, which is negative if the word is incomplete.
func readWord(text string) (word Word, size int) {
	var b strings.Builder
	word.Literal = true
	quoted := false // within double quotes
	for ; size < len(text); size++ {
		switch c := text[size]; {
		case !quoted && strings.IndexByte(" \t\n;&|()<>", c) >= 0:
			word.Text = b.String()
			return word, size
		case c == '"':
			quoted = !quoted
		case c == '\\' && size+1 < len(text):
			size++
			if quoted && strings.IndexByte("\"\\$`", text[size]) < 0 {
				b.WriteByte(c)
			}
			b.WriteByte(text[size])
		case c == '\'' && !quoted, c == '`':
			inner, _, closed := strings.Cut(text[size+1:], string(c))
			if !closed {
				return Word{}, -1
			}
			word.Literal = word.Literal && c != '`'
			b.WriteString(inner)
			size += len(inner) + 1
		case strings.HasPrefix(text[size:], "$("):
			length := substitutionLength(text[size:])
			if length < 0 {
				return Word{}, -1
			}
			word.Literal = false
			b.WriteByte(c)
			size += length - 1
		default:
			expands := c == '$' || !quoted && strings.IndexByte("*?[~", c) >= 0
			word.Literal = word.Literal && !expands
			b.WriteByte(c)
		}
	}
	if quoted {
		return Word{}, -1
	}
	word.Text = b.String()
	return word, size
}

// substitutionLength returns the length of the $(...) with which a text begins, or -1 if it has no end.
func substitutionLength(text string) int {
	for at, depth := len("$("), 1; at < len(text); {
		_, size := readWord(text[at:])
		switch {
		case size < 0:
			return -1
		case text[at] == '(':
			depth++
		case text[at] == ')' && depth == 1:
			return at + 1
		case text[at] == ')':
			depth--
		}
		at += max(size, 1)
	}
	return -1
}
