// SPDX-License-Identifier: Apache-2.0

// Command judge applies the rules and the list of known failures to saved records of tests/outside. It
// prints each violation and the table, and exits with 1 if the test would fail.
//
//	go run ./outside/judge [-known FILE] [-timeline FILE] ../.cache/outside/case-*.json
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/o2cb-go/o2cb/tests/outside/history"
	"github.com/o2cb-go/o2cb/tests/outside/report"
)

func main() {
	list := flag.String("known", "outside/known.toml", "the list of known failures")
	timeline := flag.String("timeline", "", "write the timeline to this `file`")
	flag.Parse()
	if err := judge(*list, *timeline, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "judge:", err)
		os.Exit(1)
	}
}

func judge(list, timeline string, files []string) error {
	if len(files) == 0 {
		return errors.New("name some records, such as ../.cache/outside/case-*.json")
	}
	known, err := history.ReadKnown(list)
	if err != nil {
		return err
	}
	var verdicts []history.Verdict
	var failures []error
	for _, file := range files {
		c, err := report.Read(file)
		if err != nil {
			return err
		}
		v := known.Judge(c)
		verdicts = append(verdicts, v)
		for _, violation := range v.Violations {
			fmt.Printf("%s/%s/%s\n", v.Fault, v.Disk, violation)
		}
		for _, failure := range v.Failures() {
			failures = append(failures, errors.New(failure))
		}
	}
	fmt.Print("\n" + report.Table(verdicts))
	if timeline != "" {
		failures = append(failures, os.WriteFile(timeline, []byte(report.Timeline(verdicts)), 0o644))
	}
	return errors.Join(failures...)
}
