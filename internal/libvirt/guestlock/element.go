// SPDX-License-Identifier: Apache-2.0

package guestlock

import (
	"encoding/xml"
	"slices"
	"strings"
)

// Element is an XML element that can be edited and printed again. The methods that only read accept nil.
type Element struct {
	Name     string      // with its prefix; empty for a piece of text
	Text     string      // set only for a piece of text
	Attrs    [][2]string // the name and the value of each attribute
	Children []*Element
}

// ParseElement returns the root of a document, without comments.
func ParseElement(text []byte) (*Element, error) {
	if err := decode(text, new(struct{})); err != nil { // RawToken keeps the prefixes, but does not match the tags
		return nil, err
	}
	name := func(n xml.Name) string { return strings.TrimPrefix(n.Space+":"+n.Local, ":") }
	// open is the stack of unclosed elements. Its first entry is a placeholder for the parent of the root.
	open := []*Element{{}}
	for d := newDecoder(text); ; {
		token, err := d.RawToken()
		if err != nil {
			return nil, err
		}
		parent := open[len(open)-1]
		switch t := token.(type) {
		case xml.StartElement:
			e := &Element{Name: name(t.Name)}
			for _, a := range t.Attr {
				e.Attrs = append(e.Attrs, [2]string{name(a.Name), a.Value})
			}
			parent.Children, open = append(parent.Children, e), append(open, e)
		case xml.CharData:
			parent.Children = append(parent.Children, &Element{Text: string(t)})
		case xml.EndElement:
			open = open[:len(open)-1]
			if len(open) == 1 {
				return parent, nil
			}
		}
	}
}

// All returns the elements at a path below e, such as "devices/disk". The name "*" matches any element.
func (e *Element) All(path string) (found []*Element) {
	if e == nil {
		return nil
	}
	name, rest, deeper := strings.Cut(path, "/")
	for _, c := range e.Children {
		switch {
		case c.Name == "" || c.Name != name && name != "*":
			// A piece of text, or an element with another name.
		case deeper:
			found = append(found, c.All(rest)...)
		default:
			found = append(found, c)
		}
	}
	return found
}

// First returns the first element of All, or nil.
func (e *Element) First(path string) *Element {
	if all := e.All(path); len(all) > 0 {
		return all[0]
	}
	return nil
}

// Attr returns the value of an attribute, or "".
func (e *Element) Attr(name string) string {
	if e != nil {
		for _, a := range e.Attrs {
			if a[0] == name {
				return a[1]
			}
		}
	}
	return ""
}

// Content returns the element's own text, without the white space around it.
func (e *Element) Content() string {
	var b strings.Builder
	if e != nil {
		for _, c := range e.Children {
			b.WriteString(c.Text)
		}
	}
	return strings.TrimSpace(b.String())
}

// SetAttr sets an attribute. An empty value removes it.
func (e *Element) SetAttr(name, value string) {
	e.Attrs = slices.DeleteFunc(e.Attrs, func(a [2]string) bool { return a[0] == name })
	if value != "" {
		e.Attrs = append(e.Attrs, [2]string{name, value})
	}
}

// Remove removes the elements with these names, at any depth.
func (e *Element) Remove(names ...string) {
	e.Children = slices.DeleteFunc(e.Children, func(c *Element) bool { return slices.Contains(names, c.Name) })
	for _, c := range e.Children {
		c.Remove(names...)
	}
}

// String returns the element as XML in UTF-8.
func (e *Element) String() string {
	var b strings.Builder
	e.print(&b)
	return b.String()
}

func (e *Element) print(b *strings.Builder) {
	switch {
	case e == nil:
		// A missing element prints as nothing.
	case e.Name == "" && strings.Trim(e.Text, " \t\n") == "":
		// Indentation stays as it is. EscapeText would encode tabs and line breaks.
		b.WriteString(e.Text)
	case e.Name == "":
		_ = xml.EscapeText(b, []byte(e.Text)) // a Builder never fails
	default:
		b.WriteString("<" + e.Name)
		for _, a := range e.Attrs {
			b.WriteString(" " + a[0] + "='")
			_ = xml.EscapeText(b, []byte(a[1]))
			b.WriteString("'")
		}
		b.WriteString(">")
		for _, c := range e.Children {
			c.print(b)
		}
		b.WriteString("</" + e.Name + ">")
	}
}
