// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
)

func TestPhases(t *testing.T) {
	plain := []string{"package p"}
	packages := []find.Package{
		{Name: "a", Tests: plain}, {Name: "helper"}, {Name: "outside", Tests: plain},
		{Name: "services/ocf", Tests: plain}, {Name: "tree", Tests: plain},
	}
	for _, c := range []struct {
		args     string
		mayMount bool
		want     string
	}{
		{"", true, "[./a][./services/ocf][./outside]"},
		{"-rest", true, "[./a][./services/ocf][./outside]"},
		{"-rest", false, "[./a][./services/ocf][]"},
		{"-run TestA", true, "[./a ./outside ./services/ocf ./tree]"},
	} {
		o, err := parse(strings.Fields(c.args))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, p := range arrange(o, packages, c.mayMount) {
			got += fmt.Sprint(p.packages)
		}
		if got != c.want {
			t.Errorf("suite %s, mounts %v: the phases are %s, want %s", c.args, c.mayMount, got, c.want)
		}
	}
}

// TestWithNames: a package is found by its name in the reports, by its folder, and by its group.
func TestWithNames(t *testing.T) {
	var packages []find.Package
	for _, name := range []string{"cluster/monitor", "locks/chaos", "outside", "services/nbd", "services/nbdtools"} {
		packages = append(packages, find.Package{Name: name, Tests: []string{"package p"}})
	}
	for names, want := range map[string]string{
		"monitor outside":       "cluster/monitor outside",
		"./tests/services/nbd/": "services/nbd",
		"services nbd":          "services/nbd services/nbdtools",
		"monitor mointor":       "",
	} {
		selected, err := withNames(packages, strings.Fields(names))
		var got []string
		for _, p := range selected {
			got = append(got, p.Name)
		}
		if strings.Join(got, " ") != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v", names, got, err)
		}
	}
}

// TestNames: no two packages have the same short name, and the packages that the suite names exist.
func TestNames(t *testing.T) {
	packages, err := find.Packages(repo.Path("tests"))
	if err != nil {
		t.Fatal(err)
	}
	byName := make(map[string]find.Package)
	for _, p := range packages {
		if other, taken := byName[find.ShortName(p.Name)]; taken {
			t.Errorf("%s and %s have the same name in reports; rename one", other.Name, p.Name)
		}
		byName[find.ShortName(p.Name)] = p
	}
	dirs := slices.Clone(needMounts)
	for _, a := range alone {
		dirs = append(dirs, a.packages...)
	}
	for _, dir := range dirs {
		if _, err := os.Stat(repo.Path("tests", dir)); err != nil {
			t.Error(err)
		}
	}
	for _, name := range shortNames(shortList) {
		pkg, test, _ := strings.Cut(name, ".")
		if !strings.Contains(strings.Join(byName[pkg].Tests, ""), "\nfunc "+test+"(") {
			t.Errorf("there is no test %s; correct short.txt", name)
		}
	}
}
