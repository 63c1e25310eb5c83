// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
)

// phase is a set of packages whose tests run side by side.
type phase struct {
	title    string
	packages []string // patterns for go; a phase without them only prints its title
}

// needMounts are the packages that an ordinary user and a plain container cannot run.
var needMounts = []string{"packaging/ansible", "packaging/confined", "packaging/distributions", "packaging/ubuntu", "services/vms", "outside"}

// alone are the packages with time limits that guests would miss on a busy machine.
// Without -run they run in these phases. The virtual machines run while the test from outside sets up its cluster.
var alone = []phase{
	{"Resource agents, alone: a busy machine makes their monitors time out:", []string{"./services/ocf"}},
	{"Virtual machines and the test from outside, alone: they have the default timeouts:", []string{"./outside", "./services/vms"}},
}

// phases returns what the options ask for.
func phases(o *options) ([]phase, error) {
	if len(o.packages) > 0 {
		return []phase{{title: o.title, packages: o.packages}}, nil
	}
	packages, err := find.Packages(".")
	if err != nil {
		return nil, err
	}
	packages, err = withNames(packages, o.subjects)
	if err != nil {
		return nil, err
	}
	packages, err = withShare(packages, o.share)
	if err != nil {
		return nil, err
	}
	all := arrange(o, packages, exec.Command("unshare", "--mount", "true").Run() == nil)
	if !slices.ContainsFunc(all, func(p phase) bool { return len(p.packages) > 0 }) {
		return nil, errors.New("no package in tests has such tests")
	}
	return all, nil
}

// withNames returns the packages that have one of the names, or all if there are no names. A name is that of the
// reports, or a folder below tests.
func withNames(packages []find.Package, names []string) ([]find.Package, error) {
	if len(names) == 0 {
		return packages, nil
	}
	selected := make(map[string]bool)
	for _, name := range names {
		dir := strings.TrimPrefix(path.Clean(name), "tests/")
		found := false
		for _, p := range packages {
			if len(p.Tests) > 0 && (find.ShortName(p.Name) == dir || strings.HasPrefix(p.Name+"/", dir+"/")) {
				selected[p.Name] = true
				found = true
			}
		}
		if !found {
			return nil, fmt.Errorf("there is no package of tests %q; tests/README.md lists them", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(packages), func(p find.Package) bool { return !selected[p.Name] }), nil
}

// withShare returns the packages that have a test in a share. The others need not be built.
func withShare(packages []find.Package, share int) ([]find.Package, error) {
	if share == 0 {
		return packages, nil
	}
	tests, err := find.LabTests(packages)
	if err != nil {
		return nil, err
	}
	dealt := newDeal(readRecord(recorded))
	needed := make(map[string]bool)
	for _, t := range tests {
		needed[t.Dir] = needed[t.Dir] || dealt.includes(share, t.String())
	}
	return slices.DeleteFunc(slices.Clone(packages), func(p find.Package) bool { return !needed[p.Name] }), nil
}

// arrange selects from all packages of the module, and divides them into phases.
func arrange(o *options, packages []find.Package, mayMount bool) []phase {
	var patterns, leftOut []string
	for _, p := range packages {
		switch {
		case len(p.Tests) == 0:
		case p.InCheck() && o.only.String() == "":
		case !mayMount && slices.Contains(needMounts, p.Name):
			leftOut = append(leftOut, "tests/"+p.Name)
		default:
			patterns = append(patterns, "./"+p.Name)
		}
	}
	all := []phase{{packages: patterns}}
	if o.rest {
		all[0].title = "All other tests on real kernels:"
	}
	if o.only.String() == "" { // a pattern need not match a test in each phase
		for _, a := range alone {
			a.packages = slices.DeleteFunc(slices.Clone(a.packages), func(p string) bool { return !slices.Contains(all[0].packages, p) })
			all[0].packages = slices.DeleteFunc(all[0].packages, func(p string) bool { return slices.Contains(a.packages, p) })
			if len(a.packages) > 0 {
				all = append(all, a)
			}
		}
	}
	if len(leftOut) > 0 {
		all = append(all, phase{title: "Left out because they need root and mounts: " + strings.Join(leftOut, " ")})
	}
	return all
}
