// SPDX-License-Identifier: Apache-2.0

// Package parts reads tests/parts.toml, which divides make soak into parts.
package parts

import (
	"fmt"
	"path"
	"slices"

	"github.com/BurntSushi/toml"

	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
)

// Part is a section of the file, whose first lines explain the fields.
type Part struct {
	Name     string `toml:"-"`
	Packages []string
	Tests    []string
	Subtests string
	Flags    string
	Release  string
	Alone    bool
	Make     []string
}

// Table has the parts in the order of the file.
type Table []Part

// Read reads a file of parts.
func Read(file string) (Table, error) {
	var byName map[string]Part
	meta, err := toml.DecodeFile(file, &byName)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if unknown := meta.Undecoded(); len(unknown) > 0 {
		return nil, fmt.Errorf("%s: unknown keys: %v", file, unknown)
	}
	var table Table
	for _, key := range meta.Keys() {
		if len(key) == 1 {
			part := byName[key[0]]
			part.Name = key[0]
			table = append(table, part)
		}
	}
	return table, nil
}

// Select returns the tests that a part runs.
func (t Table) Select(part Part, all []find.Test) []find.Test {
	var selected []find.Test
	for _, test := range all {
		named := slices.ContainsFunc(t, func(p Part) bool { return p.names(test) })
		byPackage := test.Soaks && !named && slices.Contains(part.Packages, test.Package)
		if byPackage || part.names(test) {
			selected = append(selected, test)
		}
	}
	return selected
}

func (p Part) names(test find.Test) bool {
	return slices.ContainsFunc(p.Tests, func(pattern string) bool {
		matches, _ := path.Match(pattern, test.String()) // tests/tree reports a pattern that matches nothing
		return matches
	})
}
