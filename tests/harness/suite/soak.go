// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
	"github.com/o2cb-go/o2cb/tests/harness/suite/parts"
)

const partsFile = "tests/parts.toml"

// partTime is how long a part should take at most. A slower host is no failure.
const partTime = 45 * time.Minute

func listParts() error {
	table, err := parts.Read(repo.Path(partsFile))
	for _, part := range table {
		fmt.Println(part.Name)
	}
	return err
}

// soak runs the chosen parts one after the other, and ends with a line for each.
func soak(ctx context.Context, o *options) error {
	table, err := parts.Read(repo.Path(partsFile))
	if err != nil {
		return err
	}
	packages, err := find.Packages(".")
	if err != nil {
		return err
	}
	all, err := find.LabTests(packages)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(t find.Test) bool { return !o.only.MatchString(t.Name) })
	var summary []string
	var failure error
	for _, part := range table {
		tests := table.Select(part, all)
		filteredOut := o.only.String() != "" && len(tests) == 0
		if chosen, _ := path.Match(o.soak, part.Name); !chosen || filteredOut {
			continue
		}
		if o.dryRun {
			summary = append(summary, fmt.Sprintln(part.Name, tests, part.Make))
			continue
		}
		fmt.Printf("\nThe part %s:\n", part.Name)
		began := time.Now()
		err := runPart(ctx, *o, part, tests)
		summary = append(summary, partResult(part.Name, time.Since(began), err))
		if err != nil {
			failure = errFailed
		}
		if ctx.Err() != nil {
			break
		}
	}
	if len(summary) == 0 {
		return fmt.Errorf("no part matches %q, or none of its tests matches %q; make parts lists the parts", o.soak, o.only)
	}
	fmt.Print("\n", strings.Join(summary, ""))
	return errors.Join(failure, ctx.Err())
}

func partResult(name string, took time.Duration, err error) string {
	result, remark := "ok", ""
	if err != nil {
		result, remark = "FAIL", ": "+err.Error()
	} else if took > partTime {
		remark = ": too long; split it in " + partsFile
	}
	return fmt.Sprintf("%-4s %4.0f min  %s%s\n", result, took.Minutes(), name, remark)
}

func runPart(ctx context.Context, o options, part parts.Part, tests []find.Test) error {
	if len(part.Make) > 0 {
		return runInRepository(ctx, "env", append([]string{"-u", "O2CB_SOAK", "make", "--keep-going"}, part.Make...)...)
	}
	if part.Release != "" {
		if err := runInRepository(ctx, "tests/packages", "release", part.Release); err != nil {
			return err
		}
		if err := os.Setenv("O2CB_LAB_PACKAGES", repo.Path(".cache/releases", part.Release)); err != nil {
			return err
		}
		defer os.Unsetenv("O2CB_LAB_PACKAGES")
	}
	for _, t := range tests {
		o.named, o.packages = append(o.named, t.String()), append(o.packages, "./"+t.Dir)
	}
	o.subtests, o.flags = part.Subtests, slices.Concat(o.flags, strings.Fields(part.Flags))
	if part.Alone {
		o.jobs = 1
	}
	return run(ctx, &o)
}

func runInRepository(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = repo.Path(), os.Stdout, os.Stderr
	return cmd.Run()
}
