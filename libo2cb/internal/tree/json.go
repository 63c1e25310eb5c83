// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// maxDepth bounds how deep values are nested; a definition of clusters needs five levels.
const maxDepth = 32

// jsonReader reads JSON into a tree with the offset of each value, which json.Unmarshal does not keep.
type jsonReader struct {
	*json.Decoder
	text string
}

func parseJSON(text string) (*Node, error) {
	r := &jsonReader{json.NewDecoder(strings.NewReader(text)), text}
	r.UseNumber()
	root, err := r.value(maxDepth)
	if err != nil {
		return nil, err
	}
	rest := r.next()
	if _, err := r.Token(); !errors.Is(err, io.EOF) {
		return nil, &syntaxError{rest, CodeSyntax, "text after the end of the definition"}
	}
	return root, nil
}

// next returns the offset at which the next token starts. The decoder's own offset is the end of the previous token.
func (r *jsonReader) next() int {
	offset := int(r.InputOffset())
	rest := r.text[offset:]
	return offset + len(rest) - len(strings.TrimLeft(rest, " \t\r\n,:"))
}

// token reads one token.
func (r *jsonReader) token() (json.Token, error) {
	at := r.next()
	token, err := r.Token()
	if err == nil {
		return token, nil
	}
	if syntax, is := errors.AsType[*json.SyntaxError](err); is {
		at = max(at, int(syntax.Offset)-1)
	}
	return nil, &syntaxError{at, CodeSyntax, "not valid JSON: " + oneLine(err)}
}

// oneLine returns the cause in one line.
func oneLine(err error) string {
	if errors.Is(err, io.EOF) {
		return "the text ends too early"
	}
	return strconv.QuoteToGraphic(err.Error())
}

// value reads one value with all that it contains. depth is the number of levels that may still be nested.
func (r *jsonReader) value(depth int) (*Node, error) {
	n := &Node{offset: r.next()}
	if depth == 0 {
		return nil, &syntaxError{n.offset, CodeSyntax, fmt.Sprintf("values nested more than %d deep", maxDepth)}
	}
	token, err := r.token()
	if err != nil {
		return nil, err
	}
	switch t := token.(type) {
	case json.Delim:
		if t == '{' {
			return n, r.object(n, depth)
		}
		return n, r.array(n, depth)
	case json.Number:
		n.Value = t
		if whole, err := strconv.ParseInt(t.String(), 10, 64); err == nil {
			n.Value = whole
		}
	default:
		n.Value = t
	}
	return n, nil
}

// object reads the members of an object into n, and the closing brace. The opening brace has been read.
func (r *jsonReader) object(n *Node, depth int) error {
	n.Table = map[string]*Node{}
	for r.More() {
		at := r.next()
		token, err := r.token()
		if err != nil {
			return err
		}
		key := token.(string) // Token allows no other key
		v, err := r.value(depth - 1)
		if err != nil {
			return err
		}
		v.offset = at // a finding about a member points to its key
		if n.Table[key] != nil {
			return &syntaxError{
				offset: at,
				code:   CodeRepeatedKey,
				found:  fmt.Sprintf("key %q appears twice in one object", textfile.Excerpt(key)),
			}
		}
		n.Table[key] = v
		n.keys = append(n.keys, key)
	}
	_, err := r.token()
	return err
}

// array reads the elements of an array into n, and the closing bracket. The opening bracket has been read.
func (r *jsonReader) array(n *Node, depth int) error {
	n.List = []*Node{}
	for r.More() {
		v, err := r.value(depth - 1)
		if err != nil {
			return err
		}
		n.List = append(n.List, v)
	}
	_, err := r.token()
	return err
}
