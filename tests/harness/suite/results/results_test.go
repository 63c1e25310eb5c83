// SPDX-License-Identifier: Apache-2.0

package results

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func read(t *testing.T, text string) *Output {
	t.Helper()
	o := &Output{Dir: t.TempDir()}
	source := "\tt.Logf(\"seed %d\", seed)\n\tt.Errorf(\"two holders\")\n"
	if err := os.WriteFile(filepath.Join(o.Dir, "a_test.go"), []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(text) {
		o.Add("", line)
	}
	return o
}

// TestReport: a skipped test is not "ok", and the summary names the failed subtest and its error,
// without the messages that were only logged.
func TestReport(t *testing.T) {
	var got strings.Builder
	r := New(&got, 3, "test", true)
	r.Add(Result{Name: "a.TestLocks", Err: errors.New("exit status 1"), Time: 20 * time.Second, Processor: 3 * time.Second, Log: "a.log", Output: read(t, `=== RUN   TestLocks
    a_test.go:9: lab: 2 nodes, Linux 7.2, up in 1s
=== RUN   TestLocks/cut
=== PAUSE TestLocks/cut
=== RUN   TestLocks/try
    a_test.go:2: harmless
=== NAME  TestLocks/cut
    a_test.go:1: seed 7
    a_test.go:2: two holders
        --- FAIL: TestQuoted (0.00s)
--- FAIL: TestLocks (20.00s)
    --- PASS: TestLocks/try (1.00s)
    --- FAIL: TestLocks/cut (1.00s)
FAIL
`)})
	r.Add(Result{Name: "a.TestLong", Output: read(t, "=== RUN   TestLong\n    a_test.go:5: only in make soak\n--- SKIP: TestLong (0.00s)\nPASS\n")})
	r.Add(Result{Name: "a.TestPart", Output: read(t, `=== RUN   TestPart
=== RUN   TestPart/root
    a_test.go:5: needs root
--- PASS: TestPart (0.00s)
    --- SKIP: TestPart/root (0.00s)
`)})
	r.began = time.Now().Add(-time.Minute)
	if r.Summary() {
		t.Error("a run with a failure has succeeded")
	}
	const want = `   done  result    time  processor  test
    1/3  FAIL      20 s        3 s  a.TestLocks
    2/3  skip       0 s        0 s  a.TestLong: only in make soak
    3/3  ok         0 s        0 s  a.TestPart
         skip                         TestPart/root: needs root

FAIL a.TestLocks: exit status 1
  TestLocks/cut
    a_test.go:2: two holders
        --- FAIL: TestQuoted (0.00s)
  log: a.log

1 passed, 1 failed, 2 skipped in 1m0s
`
	if got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
}

// TestOtherFailures: the summary is short and has the cause, also if no test called Error.
func TestOtherFailures(t *testing.T) {
	stack := strings.Repeat("main.f()\n", 500)
	for _, c := range []struct{ name, output, want string }{
		{"timeout", "=== RUN   TestA\n=== RUN   TestA/b\npanic: test timed out after 30m0s\n" + stack, "  TestA/b\n    panic: test timed out"},
		{"panic", "=== RUN   TestA\n--- FAIL: TestA (0.00s)\npanic: nil map\n" + stack, "  TestA\n    panic: nil map"},
		{"race", "=== RUN   TestA\n======\nWARNING: DATA RACE\nWrite at 0x1\n" + stack + "--- FAIL: TestA (0.00s)\n", "DATA RACE\n    Write at 0x1"},
		{"script", "=== RUN   TestA\n    b.go:1: # start\n" + strings.Repeat("        > exec\n", 500) + "        FAIL: no match\n--- FAIL: TestA (0.00s)\n", "FAIL: no match"},
		{"logs of a helper", "=== RUN   TestA\n" + strings.Repeat("    b.go:1: a step\n", 500) + "    b.go:2: never\n--- FAIL: TestA (0.00s)\n", "b.go:2: never"},
		{"Log and Fail", "=== RUN   TestA\n    a_test.go:1: seed 7\n--- FAIL: TestA (0.00s)\n", "seed 7"},
		{"after the tests", "=== RUN   TestA\n--- PASS: TestA (0.00s)\nPASS\ngoleak: a goroutine is left\n", "a goroutine is left"},
		{"no test program", stack + "demo: no kernel\n", "demo: no kernel"},
	} {
		var got strings.Builder
		r := New(&got, 1, "test", false)
		r.Add(Result{Name: "a", Err: errors.New("exit status 2"), Output: read(t, c.output)})
		if ok := r.Summary(); ok || !strings.Contains(got.String(), c.want) || !strings.Contains(got.String(), " 1 failed") || strings.Count(got.String(), "\n") > 30 {
			t.Errorf("%s: success is %v, want %q in\n%s", c.name, ok, c.want, got.String())
		}
	}
}

func TestMissingResult(t *testing.T) {
	var got strings.Builder
	if New(&got, 1, "test", false).Summary() {
		t.Errorf("a run without its result has succeeded:\n%s", got.String())
	}
}

// TestLogs: the output of a failure is complete, and that of the tests that passed is left out.
func TestLogs(t *testing.T) {
	var got strings.Builder
	r := New(&got, 1, "package", false)
	r.Add(Result{Name: "a", Err: errors.New("exit status 1"), Output: read(t, `=== RUN   TestA
    a_test.go:1: harmless
        and long
--- PASS: TestA (0.00s)
=== RUN   TestB
    a_test.go:1: seed 7
printed directly
--- FAIL: TestB (0.00s)
`)})
	r.Logs()
	if want := "The output of a:\n    a_test.go:1: seed 7\nprinted directly\n--- FAIL: TestB (0.00s)\n"; !strings.HasSuffix(got.String(), want) {
		t.Errorf("got\n%s\nwant at the end\n%s", got.String(), want)
	}
}
