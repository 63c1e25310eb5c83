// SPDX-License-Identifier: Apache-2.0

package find

import (
	"slices"
	"strings"
)

// groups are the folders in tests that only hold other packages.
var groups = []string{"cluster", "compat", "docs", "harness", "locks", "packaging", "services"}

// ShortName returns the name of a package in reports, logs and lists of tests.
// It is the path below tests without the group, such as stack for cluster/stack.
func ShortName(dir string) string {
	if group, rest, ok := strings.Cut(dir, "/"); ok && slices.Contains(groups, group) {
		return rest
	}
	return dir
}

// Test is a top-level test below the folder tests.
type Test struct {
	Dir     string // below tests
	Package string // see ShortName
	Name    string
	Soaks   bool // it may do more when O2CB_SOAK is set
}

func (t Test) String() string { return t.Package + "." + t.Name }

// LabTests returns the tests of the packages, except those of make check.
func LabTests(packages []Package) ([]Test, error) {
	var tests []Test
	for _, p := range packages {
		if p.InCheck() {
			continue
		}
		all, err := p.TestsWith("func Test")
		if err != nil {
			return nil, err
		}
		soaking, err := p.TestsWith("rig.Soak(", "rig.Soaking(", "rig.Rounds(", "rig.Releases(")
		if err != nil {
			return nil, err
		}
		for _, name := range all {
			if name != "TestMain" {
				tests = append(tests, Test{Dir: p.Name, Package: ShortName(p.Name), Name: name, Soaks: slices.Contains(soaking, name)})
			}
		}
	}
	return tests, nil
}
