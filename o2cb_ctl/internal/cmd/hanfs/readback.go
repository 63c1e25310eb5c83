// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/hanfs"
)

// readBack checks the text that print would write, by parsing it as hanfs or, with table, as clinit would. It
// fails if the parser refuses the text or finds other values than those of s, for example because of a quote
// or a comment character.
func (s server) readBack(table bool) error {
	if table {
		return s.readBackTable()
	}
	for _, value := range slices.Concat(s.addresses, s.exports, []string{s.state}) {
		if strings.ContainsAny(value, "\r\n") {
			return fmt.Errorf("%q has a line break: repeat the option for each value", value)
		}
	}
	p, err := hanfs.New(s.name, nil, nil)
	if err != nil {
		return err
	}
	p.Propose(s.settings())
	addresses, exports, state, err := p.Values()
	if err != nil {
		return errors.New("hanfs would refuse these settings: " + strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	var wanted []string
	for _, export := range s.exports {
		export, _, _ = strings.Cut(export, " #") // a comment, as in exports(5)
		wanted = append(wanted, export)
	}
	return compareValues(slices.Concat(s.addresses, wanted, []string{strings.TrimRight(s.state, "/")}),
		slices.Concat(addresses, exports, []string{state}))
}

// readBackTable checks the lines for /etc/cltab, in which only the preferred nodes can be wrong.
func (s server) readBackTable() error {
	table, findings := cltab.Parse(cltab.DefaultPath, s.table())
	if len(findings.Errors()) > 0 {
		return fmt.Errorf("clinit would refuse the preferred nodes %q: write the names of nodes, with commas between them", s.prefer)
	}
	return compareValues(s.prefer, table.Policy(s.name).Prefer)
}

// compareValues returns an error if the values differ in more than the space around their words.
func compareValues(written, read []string) error {
	sameWords := func(a, b string) bool { return slices.Equal(strings.Fields(a), strings.Fields(b)) }
	if !slices.EqualFunc(written, read, sameWords) {
		return fmt.Errorf("the values %q would be read as %q: type them without quotes, comments and special characters",
			written, read)
	}
	return nil
}
