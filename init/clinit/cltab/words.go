// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// word is a word of a resource agent's line.
type word struct {
	text   string // without quotes
	raw    string // as the line has it
	source string // the rest of the line from this word on, for the column of a finding
}

// wordError is a line that cannot be split into words.
type wordError struct{ at, found, fix string }

// typographicQuotes are what a word processor or a web page makes of " and '.
const typographicQuotes = "“”„‘’«»"

// splitWords splits a text at white space. Quotes, backslashes and comments work as in the shell, but
// nothing is expanded.
func splitWords(text string) ([]word, *wordError) {
	var words []word
	for {
		text = strings.TrimLeftFunc(text, unicode.IsSpace)
		if text == "" || text[0] == '#' {
			return words, nil
		}
		first, rest, wrong := firstWord(text)
		if wrong != nil {
			return nil, wrong
		}
		words, text = append(words, word{first, text[:len(text)-len(rest)], text}), rest
	}
}

// firstWord returns the word with which a text begins, and the rest of the text.
func firstWord(text string) (first, rest string, wrong *wordError) {
	var b strings.Builder
	var quote rune // the one that is open
	for rest = text; rest != ""; {
		r, size := utf8.DecodeRuneInString(rest)
		switch {
		case quote == 0 && unicode.IsSpace(r):
			return b.String(), rest, nil
		case quote == 0 && strings.ContainsRune(typographicQuotes, r):
			return "", "", &wordError{rest, "the typographic quote " + string(r), `write " instead`}
		case quote == 0 && rest == `\`:
			return "", "", &wordError{text, "a backslash at the end of the line", "write the whole resource on one line"}
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote != 0 && r == quote:
			quote = 0
		case r == '\\' && (quote == 0 || quote == '"' && len(rest) > 1 && strings.Contains("\"\\$`", rest[1:2])):
			b.WriteByte(rest[1])
			size++
		default:
			b.WriteString(rest[:size])
		}
		rest = rest[size:]
	}
	if quote != 0 {
		return "", "", &wordError{text, "a quote that is not closed", "add the closing " + string(quote)}
	}
	return b.String(), "", nil
}
