// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/suite/results"
)

// TestRun: every test and command runs, one that fails is named, and the table counts
// what their children used.
func TestRun(t *testing.T) {
	work := &test{pkg: "far", name: "TestWork", command: []string{"sh", "-c", "sh -c 'i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done'; echo '=== RUN TestWork'; echo '--- PASS: TestWork (0s)'"}}
	fail := &test{pkg: "near", name: "TestFail", command: []string{"sh", "-c", "echo why; exit 3"}}
	beside := &test{name: "true beside", command: []string{"true"}}
	logs := t.TempDir()
	var out strings.Builder
	report := results.New(&out, 3, "test", true)
	runAll(context.Background(), []*test{beside}, []*test{work, fail}, 2, logs, report)

	want := "FAIL near.TestFail: exit status 3\n    why\n  log: " + fail.log + "\n\n2 passed, 1 failed"
	if ok := report.Summary(); ok || !strings.Contains(out.String(), want) {
		t.Errorf("success is %v after\n%s", ok, out.String())
	}
	if text, err := os.ReadFile(filepath.Join(logs, "near.TestFail.log")); err != nil || string(text) != "why\n" {
		t.Errorf("the log has %q, %v", text, err)
	}
	if work.processor <= 0 {
		t.Errorf("%v of processor time", work.processor)
	}
	work.time, fail.time, beside.time, work.processor = 90*time.Second, 2*time.Second, 0, 40*time.Second
	var table strings.Builder
	printTable(&table, []*test{fail, beside, work})
	lines := strings.Split(table.String(), "\n")
	if got := strings.Join(strings.Fields(lines[2]), " "); got != "90 s 40 s 1 far, TestWork 90 s" {
		t.Errorf("the slowest package is %q in\n%s", got, table.String())
	}
}

// TestOrder: what takes long starts first, and what is new counts as long. A test that computes waits for another one.
func TestOrder(t *testing.T) {
	short, fresh, long, busy := &test{name: "short"}, &test{name: "fresh"}, &test{name: "long"}, &test{name: "busy"}
	q := newQueue([]*test{short, fresh, busy, long}, readRecord("10 1 short\n300 300 long\n200 200 busy\n"), 2)
	for _, want := range []*test{long, fresh, short, nil} {
		if got := q.next(false); got != want {
			t.Fatalf("%v starts, want %v", got, want)
		}
	}
	q.ended(long)
	if got := q.next(false); got != busy {
		t.Errorf("%v starts after the long test, want %v", got, busy)
	}
	if len(readRecord(recorded)) != strings.Count(recorded, "\n") {
		t.Error("seconds.txt has lines that cannot be read")
	}
}

// TestRoom: this machine says how busy it is.
func TestRoom(t *testing.T) {
	if idle, err := idleTime("/proc/stat"); err != nil || idle <= 0 {
		t.Errorf("idle for %v, %v", idle, err)
	}
	if memory, err := availableMemory("/proc/meminfo"); err != nil || memory <= 0 {
		t.Errorf("%d bytes of memory, %v", memory, err)
	}
}

// TestInterrupted: what runs is killed, and nothing else begins.
func TestInterrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	mark := filepath.Join(t.TempDir(), "mark")
	running := &test{pkg: "a", name: "TestRunning", command: []string{"sh", "-c", ">" + mark + "; exec sleep 1000"}}
	waiting := &test{pkg: "a", name: "TestWaiting", command: []string{"true"}}
	go func() {
		for {
			if _, err := os.Stat(mark); err == nil {
				interrupt()
				return
			}
			time.Sleep(time.Millisecond)
		}
	}()
	runAll(ctx, nil, []*test{running, waiting}, 1, t.TempDir(), results.New(io.Discard, 2, "test", true))
	if running.err == nil || waiting.err != nil || waiting.log != "" {
		t.Errorf("running: %v; waiting: %v, log %q", running.err, waiting.err, waiting.log)
	}
}

// TestNoSecondTry: a test that would pass the second time has failed, even if its node was fenced.
func TestNoSecondTry(t *testing.T) {
	mark := filepath.Join(t.TempDir(), "mark")
	once := &test{pkg: "a", name: "TestOnce", command: []string{"sh", "-c", `test -e "$0" || { >"$0"; echo Heartbeat write timeout; exit 1; }`, mark}}
	report := results.New(io.Discard, 1, "test", true)
	runAll(t.Context(), nil, []*test{once}, 1, t.TempDir(), report)
	if report.Summary() || once.err == nil {
		t.Error("the test has passed")
	}
}

// TestCrashedKernel: a test whose guest has crashed gets one more attempt, and the report shows that.
func TestCrashedKernel(t *testing.T) {
	const passes = `echo '=== RUN TestA'; echo '--- PASS: TestA (0s)'`
	for second, want := range map[string]bool{passes: true, `echo "$1"; exit 1`: false} {
		count := filepath.Join(t.TempDir(), "count")
		script := `echo >>"$0"; [ $(wc -l <"$0") -gt 1 ] || { echo "$1: alpha: why"; exit 1; }; ` + second
		crashed := &test{pkg: "a", name: "TestA", command: []string{"sh", "-c", script, count, lab.CoreCrash}}
		var out strings.Builder
		report := results.New(&out, 1, "test", true)
		runAll(t.Context(), nil, []*test{crashed}, 1, t.TempDir(), report)
		attempts, _ := os.ReadFile(count)
		if report.Summary() != want || len(attempts) != 2 || !strings.Contains(out.String(), "first attempt: "+lab.CoreCrash+": alpha: why") {
			t.Errorf("want success %v after 2 attempts; got %d attempts and\n%s", want, len(attempts), out.String())
		}
	}
}

// TestSplit: each test is either short or among the rest, and a name without a test is an error.
func TestSplit(t *testing.T) {
	a, b := &test{pkg: "a", name: "TestOne"}, &test{pkg: "b", name: "TestOne"}
	names := shortNames("# a.TestOne\n\nb.TestOne  # why\r\n")
	short, err := named([]*test{a, b}, names)
	rest := without([]*test{a, b}, names)
	if err != nil || len(short) != 1 || short[0] != b || len(rest) != 1 || rest[0] != a {
		t.Errorf("short %v, rest %v, %v", short, rest, err)
	}
	if _, err := named([]*test{a, b}, []string{"a.TestOn"}); err == nil || !strings.Contains(err.Error(), "no test a.TestOn;") {
		t.Errorf("a misspelt name: %v", err)
	}
}

// TestSameLastName: two packages whose paths end alike each run their own tests.
func TestSameLastName(t *testing.T) {
	packages := compile(t, map[string]string{
		"a/history": "func TestA(*testing.T) {}",
		"b/history": "func TestB(*testing.T) {}",
	})
	tests, err := list(t.Context(), packages, nil)
	if got := fmt.Sprint(tests); err != nil || got != "[a/history.TestA b/history.TestB]" {
		t.Errorf("the tests are %s, %v", got, err)
	}
}

// TestStatusZero: a program that exits with 0 has not passed unless its test has.
func TestStatusZero(t *testing.T) {
	const failing = "\nfunc TestA(t *testing.T) { t.Fail() }"
	packages := compile(t, map[string]string{
		"a": "func TestMain(*testing.M) {}" + failing,
		"b": "func BenchmarkA(*testing.B) {}",
		"c": "func TestMain(m *testing.M) { m.Run(); syscall.Exit(0) }" + failing,
		"d": "func TestA(*testing.T) { syscall.Exit(0) }",
		"e": "func TestMain(m *testing.M) { if syscall.Access(\"p_test.go\", 0) == nil { m.Run() } }" + failing,
	})
	if tests, err := list(t.Context(), packages[:1], nil); err == nil {
		t.Errorf("a TestMain that returns early has the tests %v, and no error", tests)
	}
	tests, err := list(t.Context(), packages[1:], nil)
	if got := fmt.Sprint(tests); err != nil || got != "[c.TestA d.TestA e.TestA]" {
		t.Fatalf("the tests are %s, %v", got, err)
	}
	if err := os.Remove("e/p_test.go"); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	report := results.New(&out, len(tests), "test", true)
	runAll(t.Context(), nil, tests, 3, t.TempDir(), report)
	if report.Summary() || !strings.Contains(out.String(), "0 passed, 3 failed") {
		t.Errorf("want three failures, got\n%s", out.String())
	}
}

// compile builds a module that has these functions in the tests of these packages, and makes it the working directory.
func compile(t *testing.T, functions map[string]string) []*testPackage {
	t.Helper()
	t.Chdir(t.TempDir())
	err := os.WriteFile("go.mod", []byte("module m\ngo 1.27\n"), 0o644)
	for dir, text := range functions {
		text = "package p\nimport (\"syscall\"; \"testing\")\nvar _ syscall.Errno\n" + text
		err = errors.Join(err, os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "p_test.go"), []byte(text), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	packages, err := build(t.Context(), t.TempDir(), []string{"./..."})
	if err != nil {
		t.Fatal(err)
	}
	return packages
}
