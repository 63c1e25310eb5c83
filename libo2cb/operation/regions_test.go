// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"maps"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// A keeper that overlooks a joined domain stops a region by a weaker rule.
func TestKeeperSeesDomains(t *testing.T) {
	for name, c := range map[string]struct {
		without      []string // the prefixes of the files that the machine lacks
		joined, used bool
	}{
		"a held lock":  {nil, true, true},
		"idle domains": {[]string{"proc/1"}, true, false},
		"no domain":    {[]string{"proc/1", "dlm/"}, false, false},
	} {
		files, links := fixture.Online(), maps.Clone(fixture.Descriptors)
		for _, prefix := range c.without {
			omit := func(path, _ string) bool { return strings.HasPrefix(path, prefix) }
			maps.DeleteFunc(files, omit)
			maps.DeleteFunc(links, omit)
		}
		files["dlm/.keep"] = ""
		root := fixture.Lay(t, files, links)
		r := Runner{Root: root, Users: usage.New(root, stack.New(root, nil))}
		if joined, used := r.Keeper(nil, "web").Domains(t.Context()); joined != c.joined || used != c.used {
			t.Errorf("%s: joined %t, used %t", name, joined, used)
		}
	}
}
