// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// limit is how long one test may take. It is for a test that hangs, on any machine.
const limit = 30 * time.Minute

// test is one top-level test, or a command that runs beside them, and how it went.
type test struct {
	pkg     string // the import path below tests/, empty for a command
	name    string
	dir     string
	command []string

	log       string
	err       error
	time      time.Duration
	processor time.Duration // with that of the guests
}

func (t *test) String() string {
	if t.pkg == "" {
		return t.name
	}
	return t.pkg + "." + t.name
}

// newTest returns the test of a package, to be run as "go test" does.
func newTest(p *testPackage, name string) *test {
	return &test{pkg: p.name, name: name, dir: p.dir, command: []string{p.program,
		"-test.run", "^" + name + "$", "-test.v", "-test.paniconexit0", "-test.timeout", limit.String()}}
}

// runAll runs the commands, and the tests, the longest first, as many side by side as the
// machine has room for. When ctx ends those that run are killed, no other begins, and the
// failures that come of it are not shown.
func runAll(ctx context.Context, commands, tests []*test, jobs int, logs string) {
	ended := make(chan *test)
	running, beside := 0, 0 // tests and commands
	wait := func(tick <-chan time.Time) {
		select {
		case t := <-ended:
			if t.pkg == "" {
				beside--
			} else {
				running--
			}
		case <-tick:
		}
	}
	start := func(t *test) {
		go func() {
			t.run(ctx, logs)
			if ctx.Err() == nil {
				t.report()
			}
			ended <- t
		}()
	}
	for _, t := range commands {
		beside++
		start(t)
	}
	var room room
	for _, t := range longestFirst(tests) {
		for running >= jobs || running >= always && !room.left(running) {
			wait(time.After(time.Second))
		}
		if ctx.Err() != nil {
			break
		}
		running++
		start(t)
	}
	for running+beside > 0 {
		wait(nil)
	}
	for _, t := range tests {
		if t.starved() && ctx.Err() == nil {
			fmt.Printf("again, alone: %s: a node got no processor or disk in time\n", t)
			t.run(ctx, logs)
			t.report()
		}
	}
}

// fenced is what the kernel says when a node resets itself because its heartbeat does not
// reach the disk (o2hb_write_timeout in fs/ocfs2/cluster/heartbeat.c).
const fenced = "Heartbeat write timeout"

// starved reports whether a test failed for want of a quiet machine: a node that died of it
// would have lived alone.
func (t *test) starved() bool {
	if t.err == nil {
		return false
	}
	text, err := os.ReadFile(t.log)
	return err == nil && bytes.Contains(text, []byte(fenced))
}

// run runs the test.
func (t *test) run(ctx context.Context, logs string) {
	t.log = filepath.Join(logs, strings.NewReplacer("/", ".", " ", "-").Replace(t.String())+".log")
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

// report prints a line with its time and processor time, and what the test said if it failed.
func (t *test) report() {
	if t.err == nil {
		fmt.Printf("ok    %5.0f s  %4.0f s  %s\n", t.time.Seconds(), t.processor.Seconds(), t)
		return
	}
	text, err := os.ReadFile(t.log)
	if err != nil {
		text = []byte(err.Error() + "\n")
	}
	var out bytes.Buffer
	for line := range bytes.Lines(text) {
		if !bytes.HasPrefix(line, []byte("=== ")) {
			out.Write(line)
		}
	}
	fmt.Printf("FAIL  %5.0f s  %4.0f s  %s: %v\n%s", t.time.Seconds(), t.processor.Seconds(), t, t.err, out.String())
}
