// SPDX-License-Identifier: Apache-2.0

// Command unit runs the unit tests of both modules with go test, and prints one report for all.
// It finds the tests of each set in their source.
//
//	unit plain    make test: the product's tests, with few seeds
//	unit all      make check: also those of the module tests; packages that start goroutines run under the race detector
//	unit seeds    make check: the tests that use package seeds, with all seeds
//	unit tools    make test-all: the tests that need tcsh or systemd-journal-remote
//	unit race     make test-all: the command's tests under the race detector
//	unit cross    make test-all: the tests that depend on the byte order or on the size of an int, under qemu-user
//	unit fuzz     make fuzz: each fuzz test, for -fuzztime
//
// With -n it only prints what it would run. The race detector is off if the machine has no C compiler.
// The output of each package is kept in .cache/unit.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
	"github.com/o2cb-go/o2cb/tests/harness/suite/results"
)

const module = "github.com/o2cb-go/o2cb/"

var (
	dryRun   = flag.Bool("n", false, "print what would run, and run nothing")
	fuzzTime = flag.String("fuzztime", "100000x", "run each fuzz test for this `count` or duration")
)

// errFailed means that a test has failed, and the report has said so.
var errFailed = errors.New("a test failed")

func main() {
	flag.Parse()
	syscall.Umask(0o022) // the product does not trust a test's files if their group can write them
	sets := map[string]func([]find.Package) error{
		"plain": runPlain, "all": runAll, "seeds": runSeeds, "tools": runTools, "race": runRace, "cross": runProcessors, "fuzz": runFuzz,
	}
	run := sets[flag.Arg(0)]
	if run == nil || flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: unit [-n] [-fuzztime COUNT] plain|all|seeds|tools|race|cross|fuzz")
		os.Exit(2)
	}
	product, err := find.Packages(repo.Path())
	if err == nil {
		err = run(product)
	}
	if err != nil {
		if !errors.Is(err, errFailed) {
			fmt.Fprintln(os.Stderr, "unit:", err)
		}
		os.Exit(1)
	}
}

func inTests(importPath string) bool { return strings.HasPrefix(importPath, module+"tests/") }

// run prints the title, runs the tests and prints the report.
func (s selection) run(title string) error {
	fmt.Println(title)
	only := ""
	if len(s.tests) > 0 {
		only = "^(" + strings.Join(s.tests, "|") + ")$"
	}
	if *dryRun {
		fmt.Printf("run %s\nrace %s\nplain %s\n", only, strings.Join(s.raced, " "), strings.Join(s.others, " "))
		return nil
	}
	// -skip matches no test. It keeps go test from using a result of root for an ordinary user, or the reverse.
	flags := []string{"-vet=off", "-timeout=20m", "-run=" + only, fmt.Sprintf("-skip=^uid%d$", os.Geteuid())}
	if s.fresh {
		flags = append(flags, "-count=1")
	}
	if s.exec != "" {
		flags = append(flags, `-exec="`+s.exec+`"`)
	}
	// Many tests wait most of the time.
	waiting := []string{fmt.Sprint("-p=", max(4, runtime.GOMAXPROCS(0))), "-parallel=8"}
	if len(s.raced) == 0 {
		flags = append(flags, waiting...)
	}
	plain, tests := &batch{dir: repo.Path(), flags: flags, env: s.env}, &batch{dir: repo.Path("tests"), flags: flags, env: s.env}
	for _, p := range s.others {
		if inTests(p) {
			tests.patterns = append(tests.patterns, p)
		} else {
			plain.patterns = append(plain.patterns, p)
		}
	}
	race := &batch{dir: repo.Path(), flags: slices.Concat(flags, waiting), patterns: s.raced}
	if _, err := exec.LookPath("gcc"); err == nil {
		race.flags = append(race.flags, "-race")
		// By default each process sleeps for a second when it exits, and the tests start hundreds.
		race.env = []string{"CGO_ENABLED=1", "GORACE=atexit_sleep_ms=0 " + os.Getenv("GORACE")}
	} else if len(s.raced) > 0 {
		fmt.Println("The race detector is off, because it needs gcc.")
	}
	if err := errors.Join(race.list(), plain.list(), tests.list()); err != nil {
		return err
	}
	total := len(race.packages) + len(plain.packages) + len(tests.packages)
	if total == 0 {
		return errors.New("none of the packages has tests")
	}
	logs := repo.Path(".cache/unit")
	if err := os.MkdirAll(logs, 0o755); err != nil {
		return err
	}
	report := results.New(os.Stdout, total, "package", false)
	var wg sync.WaitGroup
	var raceErr error
	wg.Go(func() { raceErr = race.run(report, logs) })
	err := errors.Join(plain.run(report, logs), tests.run(report, logs))
	wg.Wait()
	report.Logs()
	passed := report.Summary()
	if err = errors.Join(err, raceErr); err == nil && !passed {
		return errFailed
	}
	return err
}
