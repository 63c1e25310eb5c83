// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/outside/history"
	"github.com/o2cb-go/o2cb/tests/outside/report"
)

var (
	faultsFlag          = flag.String("faults", "cut-all,watchdog-on", "the faults, in order and separated by commas; all: each one, in an order from the seed")
	thirdFlag           = flag.Int("third", 0, "take only one third of the faults: 1, 2 or 3")
	disksFlag           = flag.String("disks", "iscsi", "the kinds of disks, separated by commas: plain, iscsi, clnbd, or all")
	timeFlag            = flag.Duration("time", 0, "repeat the faults for this long on each disk")
	seedFlag            = flag.Uint64("seed", 1, "chooses the nodes, the moments and the order of the faults")
	fenceFlag           = flag.Bool("fence", false, "give each node a fence device")
	watchdogFlag        = flag.Bool("watchdog", false, "make the cluster with watchdog fencing; it needs the disk iscsi or clnbd")
	watchdogSecondsFlag = flag.Int("watchdog-seconds", 0, "the timeout of watchdog fencing, if not the default")
	messagesFlag        = flag.Bool("messages", false, "give the cluster a webhook, and compare its messages with the web client")
	nfsFlag             = flag.Bool("nfs", false, "also type the NFS guide, whose mount options make the volume safer than init leaves it")
	debianFlag          = flag.String("debian", "12", "the release of Debian on the machines: 12 or 13")
	stockFlag           = flag.Bool("stock-kernel", false, "boot that release's own kernel in QEMU, with two processors on each node")
	commitFlag          = flag.String("commit", "", "test the package and the guides of this commit, not those of the working tree")
	reportFlag          = flag.String("report", "", "the folder for the records and the report (default .cache/outside in the repository)")
)

// reportFolder returns the absolute path of the folder for the records and the report.
func reportFolder() string {
	if folder, err := filepath.Abs(*reportFlag); err == nil && *reportFlag != "" {
		return folder
	}
	return repo.Path(".cache/outside")
}

func TestMain(m *testing.M) { lab.Main(m, map[string]func([]string) int{device.Role: device.Serve}) }

// readKnown returns the known failures of the chosen kernel.
func readKnown(t *testing.T) history.Known {
	t.Helper()
	known, err := history.ReadKnown("known.toml")
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(known, func(f history.Finding) bool { return f.UserModeOnly && *stockFlag })
}

func TestOutside(t *testing.T) {
	known := readKnown(t)
	chosen := choose(t, "-faults", *faultsFlag, faults, func(f fault) string { return f.name })
	chosenDisks := choose(t, "-disks", *disksFlag, disks, func(d disk) string { return d.name })
	products := []product{productUnderTest(t)}
	if slices.ContainsFunc(chosen, func(f fault) bool { return f.name == "upgrade" || f.name == "upgrade-cut" }) {
		products = append(products, lastRelease(t))
	}
	var verdicts []history.Verdict
	for _, d := range chosenDisks {
		possible := slices.DeleteFunc(slices.Clone(chosen), func(f fault) bool { return !f.suits(d) })
		possible = chosenThird(t, possible)
		if len(possible) == 0 || *watchdogFlag && !d.fences {
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			r := start(t, d, products, rand.New(rand.NewPCG(*seedFlag, 0)))
			for f := range schedule(possible, r.random) {
				v := known.Judge(r.runCase(f))
				verdicts = append(verdicts, v)
				if err := report.Write(reportFolder(), verdicts); err != nil {
					t.Fatal(err)
				}
				logVerdict(t, v)
				r.saveLogs(v, len(verdicts))
			}
		})
	}
	if len(verdicts) == 0 {
		t.Fatalf("no case has finished; tests/outside/README.md says which faults suit which disks and flags")
	}
	folder := reportFolder()
	t.Logf("seed %d; the timeline and the records are in %s\n%s", *seedFlag, folder, report.Table(verdicts))
}

// choose returns the items that a flag names.
func choose[T any](t *testing.T, flagName, value string, items []T, name func(T) string) []T {
	if value == "all" {
		return items
	}
	var names []string
	for _, item := range items {
		names = append(names, name(item))
	}
	var chosen []T
	for word := range strings.SplitSeq(value, ",") {
		i := slices.Index(names, strings.ToLower(strings.TrimSpace(word)))
		if i < 0 {
			t.Fatalf("%s has %q; use all, or some of %s", flagName, word, strings.Join(names, ","))
		}
		chosen = append(chosen, items[i])
	}
	return chosen
}

// chosenThird returns each third fault if -third is set. So the long faults of one kind are divided too.
func chosenThird(t *testing.T, all []fault) []fault {
	if *thirdFlag == 0 {
		return all
	}
	if *thirdFlag < 1 || *thirdFlag > 3 {
		t.Fatalf("-third is %d; use 1, 2 or 3", *thirdFlag)
	}
	var chosen []fault
	for i := *thirdFlag - 1; i < len(all); i += 3 {
		chosen = append(chosen, all[i])
	}
	return chosen
}

// schedule yields the faults once, or with -time until that is over.
func schedule(round []fault, random *rand.Rand) func(func(fault) bool) {
	return func(yield func(fault) bool) {
		end := time.Now().Add(*timeFlag)
		for {
			if *faultsFlag == "all" {
				random.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
				if i := slices.IndexFunc(round, func(f fault) bool { return f.staysOff }); i >= 0 { // it changes the cluster for good
					last := len(round) - 1
					round[i], round[last] = round[last], round[i]
				}
			}
			for _, f := range round {
				next := slices.IndexFunc(faults, func(other fault) bool { return other.name == f.then })
				if !yield(f) || next >= 0 && !yield(faults[next]) || *timeFlag > 0 && time.Now().After(end) {
					return
				}
			}
			if *timeFlag == 0 {
				return
			}
		}
	}
}

func logVerdict(t *testing.T, v history.Verdict) {
	t.Logf("%s: %s", v.Fault, report.Word(v))
	t.Logf("%s: %s", v.Fault, v.CountSamples())
	if v.Webhook {
		all, reported := v.LongOutages()
		t.Logf("%s: %d outages of over a minute, %d reported while they lasted", v.Fault, all, reported)
		for e := range v.Of(history.Message) {
			t.Logf("message after %.0f s: %s", (e.At - v.Struck).Seconds(), e.Text)
		}
	}
	for _, violation := range v.Violations {
		if !slices.Contains(v.New, violation) {
			t.Logf("known: %s", violation)
		}
	}
	for _, failure := range v.Failures() {
		t.Error(failure)
	}
}

// saveLogs keeps the logs of the nodes for a case with a violation. The next case may restore their disks.
func (r *run) saveLogs(v history.Verdict, number int) {
	if len(v.Violations) == 0 {
		return
	}
	for _, n := range r.nodes {
		log, _ := r.try(n, time.Minute, fmt.Sprintf("journalctl --no-pager -o short-precise --since=-%.0fs", (r.now()-v.Begin+time.Minute).Seconds()))
		if err := os.WriteFile(filepath.Join(reportFolder(), report.Stem(v, number)+"."+n.Name()+".log"), []byte(log), 0o644); err != nil {
			r.t.Fatal(err)
		}
	}
}
