// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

var (
	commitFlag = flag.String("commit", "", "the commit that BenchmarkRelease compares the working tree with (default: the last release)")
	budgetFlag = flag.Duration("budget", 4*time.Minute+30*time.Second, "after this time, BenchmarkRelease stops repeating unclear rows")
)

const (
	// tolerance is how much slower than the release the working tree may be.
	tolerance = 1.10

	// A pass is one start of the workers of a row. Every row gets at least two, because the
	// speed of a process depends a little on where its memory happens to be.
	minPasses  = 2
	passRounds = 4
	passTime   = 1500 * time.Millisecond
)

// releaseRow is one comparison of the working tree with the release.
type releaseRow struct {
	title    string
	flags    []string // of dlmworker
	mountRun string   // a shell command that gives each worker of the working tree another /run
	contest
}

// releaseRows returns the rows for dlmfs, and those for a plain directory. Most turns take a few
// milliseconds. Many of them are then not interrupted, even on a busy machine, and decide the median.
func releaseRows() (cluster, plain []*releaseRow) {
	row := func(title string, s scenario, flags ...string) *releaseRow {
		return &releaseRow{title: title, flags: flags, contest: contest{scenario: s}}
	}
	cluster = []*releaseRow{
		row("Lock, cached", sameName(4000, 1)),
		row("Lock, cached, shared", sameName(4000, 1), "-call=shared"),
		row("Lock, 8 goroutines on one name", sameName(2000, 8)),
		row("Lock, a new name", newNames(4, otherNode)),
		row("Lock, 1,000 names", manyNames(1000, 20, 1)),
		row("Lock, 1,000 names, context.Background", manyNames(1000, 20, 1), "-call=background"),
		row("Lock, 10,000 names", manyNames(10000, 20, 1)),
		row("Lock, names from the other node, 8 goroutines", usedElsewhere(64, 64, 8)),
		row("Lock, hand-over between nodes", handOver(3, otherNode)),
		row("Lock, hand-over between nodes, ExclusiveOnly", handOver(3, otherNode), "-exclusive-only"),
		row("Lock, hand-over between processes", handOver(3, sameNode)),
		row("TryLock, cached", sameName(4000, 1), "-call=try"),
		row("TryLock, 1,000 names", manyNames(1000, 20, 1), "-call=try"),
		row("Mutex, cached", sameName(100000, 1), "-call=mutex"),
		row("Mutex, cached, RLock", sameName(100000, 1), "-call=rlock"),
		row("Mutex, hand-over between nodes", handOver(3, otherNode), "-call=mutex"),
		row("Mutex, hand-over between processes", handOver(3, sameNode), "-call=mutex"),
	}
	plain = []*releaseRow{
		row("Lock, cached", sameName(4000, 1)),
		row("Lock, a new name", newNames(20, noPeer)),
		row("Lock, 1,000 names", manyNames(1000, 100, 1)),
		row("Lock, 1,000 names, three laps without a pause", manyNames(1000, 3000, 1)),
		row("Lock, 10,000 names", manyNames(10000, 100, 1)),
		row("Lock, hand-over between processes", handOver(18, sameNode)),
		row("TryLock, cached", sameName(4000, 1), "-call=try"),
		row("TryLock, 1,000 names", manyNames(1000, 100, 1), "-call=try"),
		row("Mutex, cached", sameName(100000, 1), "-call=mutex"),
		row("Mutex, hand-over between processes", handOver(9, sameNode), "-call=mutex"),
	}
	return append(cluster, containerRows()...), plain
}

// containerRows compare containers of the working tree with plain processes of the release, which can hang in
// containers. They show a cost, and have no limit.
func containerRows() []*releaseRow {
	const own, readOnly = "mount -n -t tmpfs none /run", "mount -n -t tmpfs -o ro none /run"
	row := func(title, mountRun string, s scenario) *releaseRow {
		return &releaseRow{title: "container, " + title, mountRun: mountRun, contest: contest{scenario: s}}
	}
	beside := manyNames(1000, 20, 1)
	beside.peer = sameNode
	return []*releaseRow{
		row("1,000 names", own, manyNames(1000, 20, 1)),
		row("1,000 names, beside a second one", own, beside),
		row("1,000 names, read-only /run", readOnly, manyNames(1000, 20, 1)),
		row("hand-over between nodes", own, handOver(3, otherNode)),
		row("hand-over between containers", own, handOver(3, sameNode)),
	}
}

func (row *releaseRow) verdict() verdict {
	if row.mountRun != "" {
		return noLimit
	}
	return judge(row.times.ratios(1))
}

// BenchmarkRelease compares the locks of the working tree with those of the last release. It fails
// if a row is certainly more than 10 % slower.
func BenchmarkRelease(b *testing.B) {
	if *commitFlag == "" {
		*commitFlag = rig.LastRelease(b)
	}
	start := time.Now()
	programs := []string{buildWorker(b, "dlmworker"), buildWorkerAt(b, *commitFlag)}
	cluster, plain := releaseRows()
	// A plain directory is measured on this machine, where system calls have their real speed.
	dir := b.TempDir()
	for _, row := range plain {
		row.title, row.flags = "directory: "+row.title, append(row.flags, "-dir="+dir)
	}
	c := startPair(b)
	for _, row := range cluster {
		row.title, row.nodes = "dlmfs: "+row.title, [2]*lab.Node(c.Nodes())
	}
	rows := slices.DeleteFunc(append(cluster, plain...), func(row *releaseRow) bool { return !wanted(b, row.title) })
	if len(rows) == 0 {
		b.Fatalf("-rows %q matches no row", *rowsFlag)
	}
	for version, program := range programs {
		push(c, program)
		for i, row := range rows {
			domain := "row" + strconv.Itoa(i) + "-" + strconv.Itoa(version)
			command := []string{program}
			if row.mountRun != "" && version == 0 {
				command = []string{"unshare", "-m", "sh", "-c", row.mountRun + ` && exec "$0" "$@"`, program}
			}
			row.commands = append(row.commands, slices.Concat(command, row.flags, []string{domain}))
		}
	}
	checkExclusion(b, c, "the working tree", []string{programs[0], "exclusion"})

	defer reportRelease(b, rows) // also the rows before one that fails
	for pass, pending := 1, slices.Clone(rows); len(pending) > 0; pass++ {
		fmt.Printf("%v: pass %d, %d rows\n", time.Since(start).Round(time.Second), pass, len(pending))
		for _, row := range pending {
			if pass > minPasses && time.Since(start) > *budgetFlag {
				return
			}
			row.run(b, passRounds, passTime*time.Duration(1+pass/3))
		}
		if pass >= minPasses {
			pending = slices.DeleteFunc(pending, func(row *releaseRow) bool { return row.verdict() != unclear })
		}
	}
}

// reportRelease also prints the ratio of the sums of all turns. It is noisier than the median, but
// includes costs that most turns do not have, such as garbage collection.
func reportRelease(b *testing.B, rows []*releaseRow) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintf(table, "\n\tworking tree\t%s\tratio\t99 %% confidence\tmiddle half\tratio of the sums\trounds\tat most %.2f?\n", *commitFlag, tolerance)
	for _, row := range rows {
		ratios := row.times.ratios(1)
		if len(ratios) == 0 {
			continue
		}
		lowQuartile, median, highQuartile := quartiles(ratios)
		low, high := medianInterval(ratios)
		fmt.Fprintf(table, "%s\t%s\t%s\t%.2f\t%.2f to %.2f\t%.2f to %.2f\t%.2f\t%d\t%s\n", row.title,
			row.times.perOperation(0, row.operations), row.times.perOperation(1, row.operations),
			median, low, high, lowQuartile, highQuartile, float64(row.times.sum(0))/float64(row.times.sum(1)), len(ratios), row.verdict())
		if row.verdict() == slower {
			b.Errorf("%s takes %.2f times as long as in %s", row.title, median, *commitFlag)
		}
	}
	b.ReportMetric(0, "ns/op")
}

// buildWorkerAt builds today's dlmworker with the library of a commit.
func buildWorkerAt(b *testing.B, commit string) string {
	const script = `git -C "$3" archive -o "$2/tree.tar" "$1"
		tar -x -f "$2/tree.tar" -C "$2"
		rm -rf "$2/tests/compat/bench" && mkdir -p "$2/tests/compat/bench"
		cp -R worker dlmworker "$2/tests/compat/bench"`
	tree := b.TempDir()
	if out, err := exec.CommandContext(b.Context(), "sh", "-ec", script, "sh", commit, tree, repo.Path()).CombinedOutput(); err != nil {
		b.Fatalf("check out commit %s (a shallow clone needs git fetch --unshallow): %v\n%s", commit, err, out)
	}
	return buildWorker(b, filepath.Join(tree, "tests/compat/bench/dlmworker"))
}

// verdict says whether a row is within the tolerance.
type verdict string

const (
	within  verdict = "yes"
	slower  verdict = "NO"
	unclear verdict = "unclear"
	noLimit verdict = "no limit"
)

func judge(ratios []float64) verdict {
	switch low, high := medianInterval(ratios); {
	case high <= tolerance:
		return within
	case low > tolerance:
		return slower
	}
	return unclear
}

// medianInterval returns a 99 % confidence interval for the median, whatever the distribution is.
// The number of values below the median is binomial. With fewer than 8 values there are no bounds.
func medianInterval(values []float64) (low, high float64) {
	n := len(values)
	outside := 0 // the rank of each bound, counted from its end
	logChance := -float64(n) * math.Ln2
	for tail := math.Exp(logChance); tail <= 0.005; tail += math.Exp(logChance) {
		logChance += math.Log(float64(n-outside) / float64(outside+1))
		outside++
	}
	if outside == 0 {
		return 0, math.Inf(1)
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[outside-1], sorted[n-outside]
}

// TestMedianInterval compares the bounds with the ranks in a table of the sign test.
func TestMedianInterval(t *testing.T) {
	for n, want := range map[int][2]float64{0: {0, math.Inf(1)}, 7: {0, math.Inf(1)}, 8: {1, 8}, 12: {2, 11}, 20: {4, 17}, 100: {37, 64}} {
		var ranks []float64
		for rank := n; rank > 0; rank-- {
			ranks = append(ranks, float64(rank))
		}
		if low, high := medianInterval(ranks); [2]float64{low, high} != want {
			t.Errorf("%d values: got ranks %v and %v, want %v", n, low, high, want)
		}
	}
}
