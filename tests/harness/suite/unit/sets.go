// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
)

// command is the package whose script tests take too long under the race detector for make check.
const command = module + "o2cb_ctl"

// selection is what one run tests. Packages are import paths.
type selection struct {
	tests  []string // all if empty
	fresh  bool     // ignore cached results
	env    []string
	exec   string // a program that runs the test programs, or ""
	raced  []string
	others []string
}

// runAll runs the unit tests of both modules.
func runAll(product []find.Package) error {
	tests, err := find.Packages(repo.Path("tests"))
	if err != nil {
		return err
	}
	var s selection
	for _, p := range slices.Concat(product, slices.DeleteFunc(tests, func(p find.Package) bool { return !p.InCheck() })) {
		if p.StartsGoroutines() && p.ImportPath != command && !inTests(p.ImportPath) {
			s.raced = append(s.raced, p.ImportPath)
		} else {
			s.others = append(s.others, p.ImportPath)
		}
	}
	return s.run("Unit tests, with the race detector:")
}

// runPlain runs the product's unit tests as a plain go test does.
func runPlain(product []find.Package) error {
	var s selection
	for _, p := range product {
		s.others = append(s.others, p.ImportPath)
	}
	return s.run("Unit tests, with few seeds:")
}

// runSeeds runs the tests that have more seeds or cases than they play by default.
func runSeeds(product []find.Package) error {
	s, err := testsWith(product, "seeds.All(", "seeds.Count(")
	if err != nil {
		return err
	}
	s.env = []string{"O2CB_ALL_SEEDS=1"}
	return s.run("Simulations and property tests, with all seeds:")
}

// runTools runs the tests that need programs which only make test-all fetches.
func runTools(product []find.Package) error {
	usr := repo.Path(".cache/unittools/usr")
	var markers, path []string
	for _, program := range []string{"bin/tcsh", "lib/systemd/systemd-journal-remote"} {
		if _, err := exec.LookPath(filepath.Join(usr, program)); err != nil {
			return fmt.Errorf("%w; type make packages", err)
		}
		markers = append(markers, `"`+filepath.Base(program)+`"`)
		path = append(path, filepath.Join(usr, filepath.Dir(program)))
	}
	s, err := testsWith(product, markers...)
	if err != nil {
		return err
	}
	var libraries []string
	found, _ := filepath.Glob(filepath.Join(usr, "lib/*-linux-gnu")) // the pattern is valid
	for _, dir := range found {
		libraries = append(libraries, dir, filepath.Join(dir, "systemd"))
	}
	s.fresh = true
	s.env = []string{"PATH=" + strings.Join(append(path, os.Getenv("PATH")), ":"), "LD_LIBRARY_PATH=" + strings.Join(libraries, ":")}
	return s.run("Unit tests that need further programs:")
}

// testsWith selects the tests whose source contains one of the strings.
func testsWith(packages []find.Package, markers ...string) (selection, error) {
	var s selection
	for _, p := range packages {
		names, err := p.TestsWith(markers...)
		if err != nil {
			return s, err
		}
		if len(names) > 0 {
			s.tests, s.others = append(s.tests, names...), append(s.others, p.ImportPath)
		}
	}
	return s, nil
}

// runRace runs the command's tests under the race detector. A script that expects a command to fail
// does not notice a race in it, so the reports go to files.
func runRace([]find.Package) error {
	dir, err := os.MkdirTemp("", "races")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.Setenv("GORACE", "log_path='"+filepath.Join(dir, "race")+"'"); err != nil {
		return err
	}
	failure := selection{fresh: true, raced: []string{command}}.run("The command under the race detector:")
	reports, err := os.ReadDir(dir)
	for _, report := range reports {
		text, readErr := os.ReadFile(filepath.Join(dir, report.Name()))
		err = errors.Join(err, readErr)
		if len(text) > 0 {
			fmt.Print(string(text))
			failure = errors.New("FAIL: the command has a data race")
		}
	}
	if err != nil {
		return err
	}
	return failure
}

// runFuzz runs one fuzz test after the other, and stops at the first failure.
func runFuzz(product []find.Package) error {
	for _, p := range product {
		for _, name := range p.FuzzTargets() {
			fmt.Printf("fuzz ./%s:%s\n", p.Name, name)
			if *dryRun {
				continue
			}
			cmd := exec.Command("go", "test", "-run", "^$", "-fuzz", "^"+name+"$", "-fuzztime", *fuzzTime, "-fuzzminimizetime", "1s", p.ImportPath)
			cmd.Dir, cmd.Stdout, cmd.Stderr = repo.Path(), os.Stdout, os.Stderr
			if err := cmd.Run(); err != nil {
				return fmt.Errorf("%s of %s: %w", name, p.Name, err)
			}
		}
	}
	return nil
}
