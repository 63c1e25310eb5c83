// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/suite/results"
)

// test is one top-level test, or a command that runs beside them, and how it went.
type test struct {
	pkg     string // see find.ShortName; empty for a command
	name    string
	dir     string
	command []string

	log       string
	err       error
	time      time.Duration
	processor time.Duration // with that of the guests
	lost      string        // why the first attempt does not count, if there were two
}

func (t *test) String() string {
	if t.pkg == "" {
		return t.name
	}
	return t.pkg + "." + t.name
}

// newTest returns the test of a package, to be run as "go test" does, with more flags.
func newTest(p *testPackage, name string, flags []string) *test {
	command := []string{p.program, "-test.run", "^" + name + "$", "-test.v", "-test.paniconexit0"}
	return &test{pkg: p.name, name: name, dir: p.dir, command: append(command, flags...)}
}

// runAll runs the commands, and the tests, the longest first, as many side by side as the
// machine has room for. When ctx ends those that run are killed, no other begins, and the
// failures that come of it are not shown.
func runAll(ctx context.Context, commands, tests []*test, jobs int, logs string, report *results.Report) {
	queue := newQueue(tests, readRecord(recorded), plannedProcessors())
	ended := make(chan *test)
	running, beside := 0, 0 // tests and commands
	wait := func(tick <-chan time.Time) {
		select {
		case t := <-ended:
			if t.pkg == "" {
				beside--
			} else {
				running--
				queue.ended(t)
			}
		case <-tick:
		}
	}
	start := func(t *test) {
		go func() {
			t.run(ctx, logs)
			if ctx.Err() == nil {
				report.Add(t.result())
			}
			ended <- t
		}()
	}
	for _, t := range commands {
		beside++
		start(t)
	}
	var room room
	for len(queue.waiting) > 0 && ctx.Err() == nil {
		var t *test
		if running < jobs && (running < always || room.left(running)) {
			t = queue.next(running < always)
		}
		if t == nil {
			wait(time.After(look))
			continue
		}
		running++
		start(t)
	}
	for running+beside > 0 {
		wait(nil)
	}
}

// run runs the test. If it fails and a guest's kernel has crashed outside its modules, it runs once more.
func (t *test) run(ctx context.Context, logs string) {
	t.log = filepath.Join(logs, strings.NewReplacer("/", ".", " ", "-").Replace(t.String())+".log")
	if t.attempt(ctx); t.err == nil {
		return
	}
	text, _ := os.ReadFile(t.log) // result reports the error
	_, rest, crashed := strings.Cut(string(text), lab.CoreCrash)
	if !crashed || os.Rename(t.log, t.log+".lost") != nil {
		return
	}
	rest, _, _ = strings.Cut(rest, "\n")
	t.lost = lab.CoreCrash + rest
	t.attempt(ctx)
}

func (t *test) attempt(ctx context.Context) {
	log, err := os.Create(t.log)
	if err != nil {
		t.err = err
		return
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, t.command[0], t.command[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.dir, log, log
	cmd.Env = append(os.Environ(), "PWD="+t.dir)
	began := time.Now()
	if t.err = cmd.Start(); t.err == nil {
		t.err = cmd.Wait()
	}
	t.time = time.Since(began)
	if cmd.ProcessState != nil {
		// The guests' processes are counted too: each is waited for.
		t.processor = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
}

// result returns how the test went, with the output from its log.
func (t *test) result() results.Result {
	output := &results.Output{Dir: t.dir}
	text, err := os.ReadFile(t.log)
	for line := range strings.Lines(string(text)) {
		output.Add("", line)
	}
	if err = cmp.Or(t.err, err); err == nil && t.pkg != "" {
		err = output.Check()
	}
	return results.Result{Name: t.String(), Err: err, Time: t.time, Processor: t.processor, Output: output, Log: t.log, Lost: t.lost}
}
