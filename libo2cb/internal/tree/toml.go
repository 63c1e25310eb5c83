// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"
)

// A library decodes the TOML, but does not say where each value is. So a keyScanner reads the text a second time,
// and records the offset of each key under its "path", such as ."clusters"[0]."name". The two results are then
// merged into a tree.

func parseTOML(text string) (*Node, error) {
	if at, deep := (&keyScanner{text: text}).tooDeep(); deep {
		return nil, &syntaxError{at, CodeSyntax, fmt.Sprintf("values or keys nested more than %d deep", maxDepth)}
	}
	var root map[string]any
	if _, err := toml.Decode(text, &root); err != nil {
		e := &syntaxError{0, CodeSyntax, "not valid TOML: " + strconv.QuoteToGraphic(err.Error())}
		if parse, is := errors.AsType[toml.ParseError](err); is {
			e.offset = min(max(parse.Position.Start, 0), len(text))
			e.found = "not valid TOML: " + strconv.QuoteToGraphic(parse.Message)
		}
		return nil, e
	}
	p := &keyScanner{text: text, offsets: map[string]int{}, tables: map[string]int{}}
	p.document()
	return p.tree("", root), nil
}

// tree converts a value that the TOML library has decoded to a Node with offsets.
func (p *keyScanner) tree(path string, value any) *Node {
	n := &Node{offset: p.offsets[path]}
	switch v := value.(type) {
	case map[string]any:
		n.Table = map[string]*Node{}
		for key, each := range v {
			n.keys = append(n.keys, key)
			n.Table[key] = p.tree(path+element(key), each)
		}
		slices.Sort(n.keys)
	case []map[string]any:
		n.List = []*Node{}
		for i, each := range v {
			n.List = append(n.List, p.tree(path+index(i), each))
		}
	case []any:
		n.List = []*Node{}
		for i, each := range v {
			n.List = append(n.List, p.tree(path+index(i), each))
		}
	default:
		n.Value = v
	}
	return n
}

// element and index return the part of a path for a key of a table, and for a position in a list.
func element(key string) string { return "." + strconv.Quote(key) }
func index(i int) string        { return fmt.Sprintf("[%d]", i) }

// keyScanner finds the offsets of the keys in a TOML text, which the library does not expose. Except for tooDeep,
// its methods expect a text that the library has accepted.
type keyScanner struct {
	text    string
	at      int            // the offset of the next byte to scan
	offsets map[string]int // by path, such as ."clusters"[0]."name"
	tables  map[string]int // how many tables an array of tables has so far
}

// document scans the whole text.
func (p *keyScanner) document() {
	base := "" // the path of the table that the last header has opened
	// Each round scans a header [[array]], a header [table], or an assignment. skip consumes its text if it matches.
	for p.blank(); p.at < len(p.text); p.blank() {
		start := p.at
		switch {
		case p.skip("[["):
			keys := p.keys()
			p.skip("]]")
			base = p.arrayTable(keys)
			p.note(base, start)
		case p.skip("["):
			keys := p.keys()
			p.skip("]")
			base = p.resolve(keys)
			p.note(base, start)
		default:
			p.assignment(base)
		}
		if p.at == start {
			return // no progress: the text is invalid
		}
	}
}

// tooDeep finds brackets or dotted keys that are nested too deeply. The library's time grows with the cube of the depth.
// This scan agrees with the library up to the first syntax error, where the library stops.
func (p *keyScanner) tooDeep() (offset int, deep bool) {
	brackets, parts := 0, 0 // the open brackets, and the dots in the current key
	for p.at < len(p.text) {
		switch p.text[p.at] {
		case '"', '\'':
			p.quoted()
			continue
		case '#':
			p.until("\n")
			continue
		case '[', '{':
			brackets++
			parts = 0
		case ']', '}':
			brackets = max(brackets-1, 0)
			parts = 0
		case '=', ',', '\n':
			parts = 0
		case '.':
			parts++
		}
		if brackets > maxDepth || parts > maxDepth {
			return p.at, true
		}
		p.at++
	}
	return 0, false
}

// arrayTable adds a table to an array of tables and returns its path.
func (p *keyScanner) arrayTable(keys []string) string {
	last := len(keys) - 1
	path := p.resolve(keys[:last]) + element(keys[last])
	p.tables[path]++
	return path + index(p.tables[path]-1)
}

// resolve returns the path of a table: in an array of tables the last one is meant.
func (p *keyScanner) resolve(keys []string) string {
	path := ""
	for _, key := range keys {
		path += element(key)
		if n := p.tables[path]; n > 0 {
			path += index(n - 1)
		}
	}
	return path
}

// note records the offset of a path, unless an earlier mention has recorded one.
func (p *keyScanner) note(path string, offset int) {
	if _, there := p.offsets[path]; !there {
		p.offsets[path] = offset
	}
}

// assignment scans "key = value" within the table at the path base.
func (p *keyScanner) assignment(base string) {
	start := p.at
	for _, key := range p.keys() {
		base += element(key)
		p.note(base, start)
	}
	p.skip("=")
	p.spaces()
	p.value(base)
}

// value scans a value.
func (p *keyScanner) value(path string) {
	switch {
	case p.skip("["):
		p.items("]", func(i int) {
			p.note(path+index(i), p.at)
			p.value(path + index(i))
		})
	case p.skip("{"):
		p.items("}", func(int) { p.assignment(path) })
	case p.peek(`"`) || p.peek("'"):
		p.quoted()
	default:
		p.until(",]}#\r\n")
	}
}

// items scans the elements of an array or an inline table, including the closing bracket.
func (p *keyScanner) items(end string, item func(int)) {
	for i := 0; ; i++ {
		p.blank()
		start := p.at
		if p.skip(end) {
			return
		}
		item(i)
		p.blank()
		p.skip(",")
		if p.at == start {
			return // no progress: the text is invalid
		}
	}
}

// keys scans a dotted key and the spaces after it, and returns its parts.
func (p *keyScanner) keys() []string {
	var keys []string
	for {
		p.spaces()
		start := p.at
		if p.peek(`"`) || p.peek("'") {
			p.quoted()
		} else {
			p.until(" \t.=]\r\n")
		}
		keys = append(keys, unquote(p.text[start:p.at]))
		p.spaces()
		if !p.skip(".") {
			return keys
		}
	}
}

// unquote removes the quotes of a key.
func unquote(word string) string {
	if strings.HasPrefix(word, "'") {
		return strings.Trim(word, "'")
	}
	if key, err := strconv.Unquote(word); err == nil {
		return key
	}
	return word
}

// quoted skips a string in single, double or triple quotes. Only double quotes allow escapes with a backslash.
func (p *keyScanner) quoted() {
	quote := p.text[p.at : p.at+1]
	end := quote
	if p.peek(strings.Repeat(quote, 3)) {
		end = strings.Repeat(quote, 3)
	}
	for p.at += len(end); p.at < len(p.text); p.at++ {
		if quote == `"` && p.peek(`\`) {
			p.at++
			continue
		}
		if p.skip(end) {
			for len(end) == 3 && p.skip(quote) { // up to two quotes more belong to the text
			}
			return
		}
	}
	p.at = len(p.text)
}

// peek reports whether the text continues with what.
func (p *keyScanner) peek(what string) bool { return strings.HasPrefix(p.text[p.at:], what) }

// skip is like peek, but also advances past what if it matches.
func (p *keyScanner) skip(what string) bool {
	if !p.peek(what) {
		return false
	}
	p.at += len(what)
	return true
}

func (p *keyScanner) spaces() { p.over(" \t") }

// blank skips whitespace and comments.
func (p *keyScanner) blank() {
	for p.over(" \t\r\n"); p.peek("#"); p.over(" \t\r\n") {
		p.until("\n")
	}
}

// over advances past all characters that are in set.
func (p *keyScanner) over(set string) {
	rest := p.text[p.at:]
	p.at += len(rest) - len(strings.TrimLeft(rest, set))
}

// until advances to the next character that is in set, or to the end of the text.
func (p *keyScanner) until(set string) {
	if n := strings.IndexAny(p.text[p.at:], set); n >= 0 {
		p.at += n
		return
	}
	p.at = len(p.text)
}
