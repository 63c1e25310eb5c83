// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
)

// places are the folders that a run uses.
type places struct {
	tests    string // the module of the tests: the working directory
	programs string
	logs     string
}

// withoutBlanks goes to the same folder by a name without blanks: tests have shell scripts in which
// they write where programs are. The link is in /tmp, where guests have nothing of the host's.
func withoutBlanks() error {
	dir, err := os.Getwd()
	if err != nil || !strings.ContainsAny(dir, " \t\n") {
		return err
	}
	repository := filepath.Dir(dir)
	link := fmt.Sprintf("/tmp/o2cb-%d-%x", os.Getuid(), sha256.Sum256([]byte(repository)))[:40]
	if to, err := os.Readlink(link); err != nil || to != repository {
		if err := os.Symlink(repository, link); err != nil {
			return err
		}
	}
	dir = filepath.Join(link, filepath.Base(dir))
	return errors.Join(os.Chdir(dir), os.Setenv("PWD", dir))
}

// makePlaces makes the folders that are missing.
func makePlaces() (places, error) {
	if err := withoutBlanks(); err != nil {
		return places{}, err
	}
	tests, err := os.Getwd()
	if err != nil {
		return places{}, err
	}
	if _, err := os.Stat(filepath.Join(tests, "harness/suite/doc.go")); err != nil {
		return places{}, errors.New("start it in the folder tests of the repository")
	}
	cache := filepath.Join(filepath.Dir(tests), ".cache", "suite")
	p := places{tests: tests, programs: filepath.Join(cache, "programs"), logs: cache}
	return p, os.MkdirAll(p.programs, 0o755)
}

// removeLogs removes the logs of earlier runs.
func (p places) removeLogs() error {
	old, err := filepath.Glob(filepath.Join(p.logs, "*.log"))
	for _, log := range old {
		err = errors.Join(err, os.Remove(log))
	}
	return err
}

// testPackage is a package that has tests.
type testPackage struct {
	name    string // see find.ShortName
	dir     string
	program string
}

// build compiles the tests of the packages that match the patterns, and returns the packages sorted by name.
func build(ctx context.Context, to string, patterns []string) ([]*testPackage, error) {
	listing, err := output(ctx, "", "go", append([]string{"list", "-f",
		`{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Module.Path}} {{.Dir}}{{end}}`}, patterns...)...)
	if err != nil {
		return nil, err
	}
	var packages []*testPackage
	// Go names a program after the last element of its package's path. So the second package
	// with such a name is compiled by a second call, into another folder.
	var calls [][]string
	seen := make(map[string]int)
	for line := range strings.Lines(listing) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 3)
		if len(fields) < 3 {
			continue
		}
		base := path.Base(fields[0])
		n := seen[base]
		seen[base]++
		folder := filepath.Join(to, fmt.Sprint(n))
		if n == len(calls) {
			calls = append(calls, []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-o", folder + string(filepath.Separator)})
		}
		calls[n] = append(calls[n], fields[0])
		packages = append(packages, &testPackage{
			name: find.ShortName(strings.TrimPrefix(fields[0], fields[1]+"/")), dir: fields[2],
			program: filepath.Join(folder, base+".test"),
		})
	}
	if len(packages) == 0 {
		return nil, fmt.Errorf("no tests in %s", strings.Join(patterns, " "))
	}
	for _, args := range calls {
		if _, err := output(ctx, "", "go", args...); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(packages, func(a, b *testPackage) int { return strings.Compare(a.name, b.name) })
	return packages, nil
}

// list returns the tests of the packages, each to be run with the flags.
func list(ctx context.Context, packages []*testPackage, flags []string) ([]*test, error) {
	var tests []*test
	for _, p := range packages {
		names, err := output(ctx, p.dir, p.program, "-test.list", ".")
		if err != nil {
			return nil, err
		}
		if names == "" {
			return nil, fmt.Errorf("the package %s lists no test and no benchmark; check that its TestMain calls m.Run", p.name)
		}
		for name := range strings.Lines(names) {
			if !strings.HasPrefix(name, "Benchmark") {
				tests = append(tests, newTest(p, strings.TrimSuffix(name, "\n"), flags))
			}
		}
	}
	return tests, nil
}

// output runs a program to its end and returns what it printed.
func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", program, args[0], err, out.String(), errs.String())
	}
	return out.String(), nil
}
