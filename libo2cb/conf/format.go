// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"cmp"
	"errors"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Format returns the canonical form of the file. It matches the output of the C tools byte for
// byte, except that it keeps the comments and unknown stanzas that they would drop.
//
// All cluster stanzas come first, then the heartbeat stanzas, then the nodes, by cluster and in the
// order of the file. Unknown stanzas come last. Attributes are indented with a tab and ordered as
// by the C tools, with unknown ones last. One blank line follows each stanza. heartbeat_mode is
// always written, and numbers lose their signs and leading zeros. If an attribute is repeated, only
// the effective one is kept. Comments stay with the line that they precede, and those above the
// first stanza stay at the top.
//
// For a file with syntax errors, or with two stanzas under one header, Format returns an
// *InvalidError. The result has the same meaning to
// the C tools as the file, and formatting it again changes nothing. Format verifies the result by
// parsing it. It fails with ErrMeaning if the meaning has changed, and with ErrTooLarge if the
// result exceeds MaxSize.
func Format(f *File) ([]byte, error) {
	formatted, err := format(f)
	if err != nil {
		return nil, err
	}
	return formatted.Bytes(), nil
}

// ErrMeaning means that formatting would change the meaning of the file.
var ErrMeaning = errors.New("the canonical form would change the meaning of the file; please report this as a bug")

// format returns the canonical form of f, after checking that it has the same meaning.
func format(f *File) (*File, error) {
	if err := f.syntax.Err(); err != nil {
		return nil, err
	}
	if f.save != f.source {
		f, _ = Parse(f.name, []byte(f.save))
	}
	if err := f.checkHeaders(f.tree.stanzas); err != nil {
		return nil, err
	}
	w := &formatter{tree: &f.tree}
	w.file()
	formatted, _ := Parse(f.name, []byte(w.out.String()))
	return formatted, sameMeaning(f, formatted)
}

// sameMeaning returns an error if formatted is too large or describes other clusters than f.
func sameMeaning(f, formatted *File) error {
	switch {
	case formatted.tooLarge:
		return errTooLarge(formatted)
	case formatted.syntax.Err() != nil || !reflect.DeepEqual(f.clusters, formatted.clusters):
		return ErrMeaning
	}
	return nil
}

// Format converts the file to its canonical form. See the function [Format].
func (f *File) Format() error {
	formatted, err := format(f)
	if err != nil {
		return err
	}
	f.parse(formatted.source)
	return nil
}

// formatter writes the canonical form of a tree to out.
type formatter struct {
	*tree
	out   strings.Builder
	above map[*stanza][]string // the detached comment blocks above each stanza
}

func (w *formatter) file() {
	top, bottom := w.detachedComments()
	w.blocks(top)
	for _, s := range w.canonicalOrder() {
		w.stanza(s)
	}
	w.blocks(bottom)
}

// detachedComments assigns each comment block between blank lines to the stanza that follows it. It
// returns the blocks above the first stanza and below the last one.
func (w *formatter) detachedComments() (top, bottom []string) {
	w.above = map[*stanza][]string{}
	at := 0
	for i, s := range w.stanzas {
		if blocks := w.commentBlocks(at, s.lead); i == 0 {
			top = blocks
		} else {
			w.above[s] = blocks
		}
		at = s.end
	}
	bottom = w.commentBlocks(at, len(w.lines))
	if len(w.stanzas) == 0 {
		return bottom, nil
	}
	return top, bottom
}

// commentBlocks returns the runs of comments among the lines from start to end.
func (w *formatter) commentBlocks(start, end int) []string {
	var blocks []string
	var block strings.Builder
	for i := start; i <= end; i++ {
		if i < end && w.lines[i].kind == commentLine {
			block.WriteString(w.comment(i))
			continue
		}
		if block.Len() > 0 {
			blocks = append(blocks, take(&block))
		}
	}
	return blocks
}

// take returns the contents of b and resets it.
func take(b *strings.Builder) string {
	text := b.String()
	b.Reset()
	return text
}

// comment returns a comment line with its newline.
func (w *formatter) comment(i int) string {
	l := w.lines[i]
	return strings.TrimSuffix(w.text[l.start:l.end], "\n") + "\n"
}

func (w *formatter) blocks(blocks []string) {
	for _, b := range blocks {
		w.out.WriteString(b + "\n")
	}
}

// canonicalOrder returns the stanzas in the order in which they are written.
func (w *formatter) canonicalOrder() []*stanza {
	// rank numbers the clusters in the order of the file.
	rank := map[string]int{}
	for _, s := range w.stanzas {
		if name, there := w.attributeValue(s, cluster.AttributeName); s.kind == string(cluster.KindCluster) && there {
			if _, known := rank[name]; !known {
				rank[name] = len(rank)
			}
		}
	}
	// order returns the sort key of a stanza: the position of its kind, and the
	// rank of its cluster. Unknown kinds and unknown clusters come last. Group
	// 0 is the cluster stanzas, which keep their order.
	order := func(s *stanza) (group, clusterRank int) {
		group = slices.Index(stanzaNames(), s.kind)
		if group < 0 {
			return len(stanzaNames()), 0
		}
		if group == 0 {
			return 0, 0
		}
		name, there := w.attributeValue(s, cluster.AttributeCluster)
		clusterRank, known := rank[name]
		if !there || !known {
			clusterRank = len(rank)
		}
		return group, clusterRank
	}
	sorted := slices.Clone(w.stanzas)
	slices.SortStableFunc(sorted, func(a, b *stanza) int {
		groupA, rankA := order(a)
		groupB, rankB := order(b)
		return cmp.Or(groupA-groupB, rankA-rankB)
	})
	return sorted
}

// formatAttribute is an attribute in canonical form, with the comments above it.
type formatAttribute struct {
	name     string
	value    string
	comments string
}

func (w *formatter) stanza(s *stanza) {
	w.blocks(w.above[s])
	for i := s.lead; i < s.head; i++ {
		w.out.WriteString(w.comment(i))
	}
	w.out.WriteString(s.kind + ":\n")
	attributes, top, bottom := w.attributes(s)
	w.out.WriteString(top)
	for _, a := range attributes {
		w.out.WriteString(a.comments + attributeText("\t", a.name, " = ", a.value))
	}
	w.out.WriteString(bottom + "\n")
}

// attributes returns the attributes of a stanza in canonical order, the comments
// directly below its head, which describe the stanza, and those below its last
// attribute. Comments between attributes go with the attribute below them.
func (w *formatter) attributes(s *stanza) (sorted []formatAttribute, top, bottom string) {
	known := attributeNames(s.kind)
	var pending strings.Builder
	for i := s.head + 1; i < s.end; i++ {
		switch w.lines[i].kind {
		case commentLine:
			pending.WriteString(w.comment(i))
		case attributeLine:
			if i == s.attributes[0] {
				top = take(&pending)
			}
			name := w.word(i)
			// Skip an attribute that a later line overrides. Its comments go
			// with the next one.
			if known != nil && w.attribute(s, name) != i {
				continue
			}
			sorted = append(sorted, formatAttribute{name, canonicalValue(known, name, w.value(i)), take(&pending)})
		}
	}
	if len(s.attributes) == 0 {
		top = take(&pending)
	}
	if s.kind == string(cluster.KindCluster) && w.attribute(s, cluster.AttributeHeartbeatMode) < 0 {
		sorted = append(sorted,
			formatAttribute{name: cluster.AttributeHeartbeatMode, value: string(cluster.LocalHeartbeat)})
	}
	slices.SortStableFunc(sorted, func(a, b formatAttribute) int {
		return attributeRank(known, a.name) - attributeRank(known, b.name)
	})
	return sorted, top, pending.String()
}

// attributeRank returns the position of an attribute in the canonical order.
// Unknown attributes come last.
func attributeRank(known []string, name string) int {
	if i := slices.Index(known, name); i >= 0 {
		return i
	}
	return len(known)
}

// canonicalValue returns a value as the C tools write it. Invalid values and those of unknown
// attributes are unchanged.
func canonicalValue(known []string, attribute, value string) string {
	if !slices.Contains(known, attribute) {
		return value
	}
	switch attribute {
	case cluster.AttributeHeartbeatMode:
		return string(readMode(value))
	case cluster.AttributeNumber, cluster.AttributePort, cluster.AttributeNodeCount:
		if n, err := parseNumber(value, math.MaxUint32); err == nil {
			return strconv.FormatUint(n, 10)
		}
	}
	return value
}

// attributeText returns the line of an attribute. An empty value leaves no blank at the end.
func attributeText(indent, name, separator, value string) string {
	if value == "" {
		separator = strings.TrimRight(separator, " \t")
	}
	return indent + name + separator + encode(value) + "\n"
}
