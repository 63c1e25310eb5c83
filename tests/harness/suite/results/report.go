// SPDX-License-Identifier: Apache-2.0

package results

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
)

// The summary shows this much of a failure. The log has the rest.
const (
	maxTests    = 10 // failed tests and subtests of one program
	maxMessages = 4  // of one test
	maxLines    = 14 // of one message
	maxWidth    = 300
)

// Result is one run of a test program.
type Result struct {
	Name      string
	Err       error // nil if it succeeded
	Time      time.Duration
	Processor time.Duration
	Cached    bool // go test did not run it again
	Output    *Output
	Log       string // the file that has the whole output
	Lost      string // why an earlier attempt does not count, if there was one
}

// Report prints results as they come. Its methods may be called concurrently.
type Report struct {
	w         io.Writer
	total     int
	processor bool // there is a column for the processor time
	began     time.Time

	mu      sync.Mutex
	results []Result
}

// New prints the headings for a total of results, each of which is a "test" or a "package".
func New(w io.Writer, total int, each string, processorTime bool) *Report {
	r := &Report{w: w, total: total, processor: processorTime, began: time.Now()}
	r.row("done", "result", "time", "processor", each)
	return r
}

// Merge returns one report with the results of several finished ones, which it takes in the order of their start.
func Merge(reports ...*Report) *Report {
	merged := &Report{w: reports[0].w, began: reports[0].began}
	for _, r := range reports {
		merged.total += r.total
		merged.results = append(merged.results, r.results...)
	}
	return merged
}

func (r *Report) row(count, result, took, processor, name string) {
	if r.processor {
		name = fmt.Sprintf("%9s  %s", processor, name)
	}
	fmt.Fprintf(r.w, "%7s  %-6s  %6s  %s\n", count, result, took, name)
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.0f s", d.Seconds()) }

// Add prints the line of a result, and a line for each test in it that was skipped.
func (r *Report) Add(result Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.results = append(r.results, result)
	word, name, took := "ok", result.Name, seconds(result.Time)
	skips := result.Output.withStatus(skipped)
	switch {
	case result.Err != nil:
		word = failed
	case len(skips) == 1 && len(result.Output.tests) == 1:
		word, name, skips = "skip", name+": "+skips[0].reason(), nil
	}
	if result.Cached {
		took = "cached"
	}
	r.row(fmt.Sprintf("%d/%d", len(r.results), r.total), word, took, seconds(result.Processor), name)
	if result.Lost != "" {
		r.row("", "skip", "", "", "  first attempt: "+result.Lost)
	}
	for _, t := range skips {
		r.row("", "skip", "", "", "  "+t.name+": "+t.reason())
	}
}

// Logs prints the output of each program that failed, without its tests that passed. A CI machine
// does not keep the log files.
func (r *Report) Logs() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, result := range r.results {
		if result.Err != nil {
			fmt.Fprintf(r.w, "\nThe output of %s:\n%s\n", result.Name, strings.Join(result.Output.withoutPassed(), "\n"))
		}
	}
}

// Summary prints the failures and the totals. It reports whether all results have come, and none is a failure.
func (r *Report) Summary() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	var sum totals
	for _, result := range r.results {
		sum.add(result)
		if result.Err != nil {
			r.explain(result)
		}
	}
	fmt.Fprintf(r.w, "\n%d passed, %d failed, %d skipped in %v\n", sum.passed, sum.failed, sum.skipped, time.Since(r.began).Round(time.Second))
	if missing := r.total - len(r.results); missing > 0 {
		fmt.Fprintf(r.w, "%d of %d results are missing\n", missing, r.total)
		return false
	}
	return sum.failed == 0
}

// totals counts top-level tests, and subtests only if they were skipped.
type totals struct{ passed, failed, skipped int }

func (s *totals) add(result Result) {
	failures := 0
	for _, t := range result.Output.tests {
		switch {
		case t.status == skipped:
			s.skipped++
		case strings.Contains(t.name, "/"):
		case t.status == passed:
			s.passed++
		default:
			failures++
		}
	}
	switch {
	case result.Err != nil: // a program can also fail before or after its tests
		s.failed += max(failures, 1)
	case len(result.Output.tests) == 0: // a command, such as the demo
		s.passed++
	}
}

// explain prints the failed tests of a result with their messages.
func (r *Report) explain(result Result) {
	fmt.Fprintf(r.w, "\nFAIL %s: %v\n", result.Name, result.Err)
	failures := result.Output.failures()
	if len(failures) == 0 {
		r.quote(result.Output.withoutPassed())
	}
	for _, t := range failures[:min(len(failures), maxTests)] {
		fmt.Fprintf(r.w, "  %s\n", t.name)
		r.quoteMessages(t.messages)
	}
	if more := len(failures) - maxTests; more > 0 {
		fmt.Fprintf(r.w, "  (%d more failed tests in the log)\n", more)
	}
	fmt.Fprintf(r.w, "  log: %s\n", result.Log)
}

// quoteMessages prints the messages of a test. Of many it prints the first and the last ones: what a helper has logged
// cannot be told from an error, and a fatal error comes last.
func (r *Report) quoteMessages(messages [][]string) {
	if len(messages) > maxMessages {
		omitted := []string{fmt.Sprintf("(%d more in the log)", len(messages)-maxMessages)}
		messages = slices.Concat(messages[:maxMessages/2], [][]string{omitted}, messages[len(messages)-maxMessages/2:])
	}
	for _, message := range messages {
		r.quote(message)
	}
}

// quote prints a message. Of a long one it prints both ends: a script's error is at the end.
func (r *Report) quote(lines []string) {
	if len(lines) > maxLines {
		omitted := fmt.Sprintf("        (%d lines omitted)", len(lines)-maxLines)
		lines = slices.Concat(lines[:maxLines/2], []string{omitted}, lines[len(lines)-maxLines/2:])
	}
	for _, line := range lines {
		if line = strings.TrimPrefix(line, "    "); len(line) > maxWidth {
			line = strings.ToValidUTF8(line[:maxWidth], "") + "…"
		}
		fmt.Fprintln(r.w, strings.TrimRight("    "+line, " "))
	}
}
