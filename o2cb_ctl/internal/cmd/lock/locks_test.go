// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb"
)

// report is what is shown of one lock that is held and wanted.
func report() libo2cb.LockReport {
	return libo2cb.LockReport{
		Domains: []libo2cb.LockDomain{
			{Name: "billing", Resources: []libo2cb.LockResource{
				{Name: "invoices", Level: libo2cb.ExclusiveLock,
					Holders: []libo2cb.LockHolder{{PID: 12, Command: "writer", Level: libo2cb.ExclusiveLock}, {PID: 13, Command: "c\x1b", Level: libo2cb.ExclusiveLock, Unguarded: true}},
					Waiters: []libo2cb.LockWaiter{{PID: 14, Command: "reader", Kernel: true}, {PID: 15, Command: "o2cb_ctl", Job: "./bill"}}},
				{Name: "idle"},
			}},
			{Name: "empty"},
		},
		DomainsChange: true,
		Waiters:       []libo2cb.LockWaiter{{PID: 16, Command: "y", Kernel: true}},
	}
}

func TestPrintLocks(t *testing.T) {
	var out bytes.Buffer
	if err := printLocks(&out, Report{LockReport: report()}); err != nil {
		t.Fatal(err)
	}
	const want = `DOMAIN   RESOURCE  LEVEL      HOLDERS                               WAITERS
billing  invoices  exclusive  12 writer, 13 c\x1b (without flock)  14 reader (in the kernel), 15 o2cb_ctl: ./bill
billing  idle      -          -                                     -
empty    -         -          -                                     -
a process is joining or leaving a domain or removing a lock: only locks that are open are shown
waiting for an unidentified lock: 16 y (in the kernel)
another node holds a lock or is ahead in its queue; type on the other nodes: o2cb_ctl locks
`
	squeeze := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	got, _, _ := strings.Cut(out.String(), "only your own processes are shown")
	if squeeze(got) != squeeze(want) {
		t.Errorf("printed is\n%s\nwant\n%s", got, want)
	}
}

// A stopped process is named once, and a node that does not answer replaces the general advice.
func TestPrintCauses(t *testing.T) {
	r := report()
	r.SilentNodes = []string{"web2"}
	holder := &r.Domains[0].Resources[0].Holders[0]
	holder.Stopped, holder.Resume = "debugger", "kill 7"
	r.Waiters = append(r.Waiters, libo2cb.LockWaiter{PID: holder.PID, Stopped: holder.Stopped, Resume: holder.Resume})
	const want = `process 12 is stopped by a debugger, and keeps its locks and its place in a queue; to resume it, type: kill 7
node web2 does not answer, so even free locks can stall until it does or is declared dead; check that node and its network
`
	var out bytes.Buffer
	if printCauses(&out, Report{LockReport: r}); out.String() != want {
		t.Errorf("printed is\n%s\nwant\n%s", &out, want)
	}
}

func TestBenchResult(t *testing.T) {
	s := &samples{batch: 10}
	for i := 100; i > 0; i-- {
		s.add(time.Duration(i) * 10 * time.Nanosecond)
	}
	got := s.result("x", "y")
	if want := (benchResult{"x", "y", 1000, 50, 50, 99}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := (&samples{batch: 2}).result("x", "y"); got.Operations != 0 || got.MeanNS != 0 {
		t.Errorf("of nothing: %+v", got)
	}
}
