// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clnbd"
)

// TestReleasedFields looks for the JSON fields of the last release in what the program prints.
func TestReleasedFields(t *testing.T) {
	comments := fieldComments(t)
	printed := map[string]any{"clstat": clinit.Report{}, "clnbd-status": clnbd.Report{}}
	for name, output := range outputs() {
		printed[name] = output.value
	}
	var now []string
	for name, value := range printed {
		var whole schemaPart
		if err := json.Unmarshal(schemaText(t, name, name, value, comments), &whole); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		whole.lines(whole.Definitions, name+" ", nil, &now)
	}
	advice := "keep the field and its type, unless users gain from the change and the changelog has the upgrade step"
	holdReleased(t, "fields.txt", now, advice, func(line string) bool {
		// What could be missing or null may be there always.
		certain, optional := strings.CutSuffix(line, "?")
		return slices.Contains(now, line) || optional && slices.Contains(now, certain)
	})
}

// schemaPart is what the schemas of this project use of JSON Schema.
type schemaPart struct {
	Definitions map[string]*schemaPart `json:"$defs"`
	Reference   string                 `json:"$ref"`
	Type        any                    `json:"type"`
	Enum        []string               `json:"enum"`
	AnyOf       []*schemaPart          `json:"anyOf"`
	Items       *schemaPart            `json:"items"`
	Values      *schemaPart            `json:"additionalProperties"`
	Properties  map[string]*schemaPart `json:"properties"`
	Required    []string               `json:"required"`
}

// lines adds a line for each field: "plan steps[].kind string". An end of "?" says that
// it can be null or missing. Names of definitions do not count: types move.
func (s *schemaPart) lines(definitions map[string]*schemaPart, path string, above []string, to *[]string) {
	optional := strings.HasSuffix(path, "?")
	path = strings.TrimSuffix(path, "?")
	if len(s.AnyOf) == 2 { // a pointer
		s, optional = s.AnyOf[0], true
	}
	if s.Reference != "" {
		if slices.Contains(above, s.Reference) {
			return // a type that has itself as a part
		}
		above = append(slices.Clip(above), s.Reference)
		s = definitions[strings.TrimPrefix(s.Reference, "#/$defs/")]
	}
	kind := "anything"
	switch of := s.Type.(type) {
	case string:
		kind = of
	case []any: // a list
		kind, optional = of[0].(string), true
	}
	suffix := ""
	if optional {
		suffix = "?"
	}
	*to = append(*to, fmt.Sprintf("%s %s%s", strings.TrimSpace(path), kind, suffix))
	for _, value := range s.Enum {
		*to = append(*to, fmt.Sprintf("%s can be %q", path, value))
	}
	if s.Items != nil {
		s.Items.lines(definitions, path+"[]", above, to)
	}
	if s.Values != nil {
		s.Values.lines(definitions, path+".*", above, to)
	}
	for name, property := range s.Properties {
		separator := "."
		if strings.HasSuffix(path, " ") {
			separator = ""
		}
		if !slices.Contains(s.Required, name) {
			name += "?"
		}
		property.lines(definitions, path+separator+name, above, to)
	}
}
