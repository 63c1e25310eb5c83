// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// secondRefresh is an output, and a context that ends during the look after the first one. Done does
// not show that, so the pause between the two is not cut short.
type secondRefresh struct {
	context.Context
	printed bool
}

func (c *secondRefresh) Write(text []byte) (int, error) {
	c.printed = true
	return len(text), nil
}

func (c *secondRefresh) Err() error {
	if c.printed {
		return context.Canceled
	}
	return nil
}

func TestWatchInterruptedDuringARefresh(t *testing.T) {
	ctx := &secondRefresh{Context: context.Background()}
	root := fixture.Lay(t, fixture.Online(), fixture.Descriptors)
	cmd := newStatus(&front.Env{Root: root, Config: "/etc/ocfs2/cluster.conf", Std: cli.Streams{Out: ctx, Err: io.Discard}})
	cmd.SetArgs([]string{"--watch", "--no-peers"})
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	if err := cmd.ExecuteContext(ctx); err != nil {
		t.Errorf("the cluster is online, and status ends with: %v", err)
	}
}

func TestManyProblems(t *testing.T) {
	c := verdict.Cluster{Verdict: verdict.Down, Problems: make([]verdict.Problem, 300)}
	for i := range c.Problems {
		c.Problems[i].Found, c.Problems[i].Fix = fmt.Sprint("problem ", i), "repair it"
	}
	var short, long strings.Builder
	if printStatus(&short, c, false) != nil || strings.Count(short.String(), "\n") > 20 || !strings.HasSuffix(short.String(), "  and 292 more: o2cb_ctl status --details\n") {
		t.Errorf("the screen is\n%s", &short)
	}
	if printStatus(&long, c, true) != nil || strings.Count(long.String(), "  fix: ") != len(c.Problems) {
		t.Errorf("the details are\n%s", &long)
	}
}

func TestFailoversShareALine(t *testing.T) {
	slow, fast := []verdict.Failover{{By: "dead time", Seconds: 74}}, []verdict.Failover{{By: "fence device", Seconds: 12}, {By: "watchdog fencing", Seconds: 16}}
	var out strings.Builder
	printFailovers(&out, []verdict.Node{{Name: "a"}, {Name: "b", Failover: fast}, {Name: "c", Failover: slow}, {Name: "d", Failover: fast}})
	if out.String() != "\nA failover from b, d takes about 12 s (fence device) or 16 s (watchdog fencing)\nA failover from c takes about 74 s (dead time)\n" {
		t.Error(&out)
	}
}

// TestHolders: a process appears once, however many locks it has.
func TestHolders(t *testing.T) {
	d := libo2cb.Domain{Holders: []libo2cb.Holder{{PID: 9, Command: "backup"}, {PID: 9, Command: "backup", Resource: "nightly"}, {PID: 8, Command: "sh"}}}
	for i := range 3 {
		d.Holders = append(d.Holders, libo2cb.Holder{PID: 7, Command: "clinit", Resource: fmt.Sprint("g", i)})
	}
	if got := holders(d); got != "process 9 (backup) with lock nightly; process 8 (sh); process 7 (clinit) with locks g0, g1, g2" {
		t.Error(got)
	}
}

func TestPrintPeers(t *testing.T) {
	unknown := libo2cb.Peer{Name: "c", State: libo2cb.PeerUnknown, Reason: "nobody knows"}
	threshold := libo2cb.Peer{Name: "beta", State: libo2cb.PeerDiffers, Differences: []peers.Difference{
		{Setting: "dead_threshold", Own: "31", Theirs: "61"}, {Setting: "nodes", Own: "2 nodes (a)", Theirs: "3 nodes (b)"}}}
	logged := threshold
	logged.Differences, logged.Reason = threshold.Differences[:1], "the kernel's log: words"
	for name, tt := range map[string]struct {
		report *libo2cb.PeerReport
		want   string
	}{
		"not asked": {nil, ""},
		"alone":     {&libo2cb.PeerReport{Published: true}, ""},
		"nothing known": {&libo2cb.PeerReport{Reason: "no heartbeat", Peers: []libo2cb.Peer{unknown, unknown}},
			"Other nodes\tconfiguration unknown: no heartbeat\n"},
		"each": {&libo2cb.PeerReport{Published: true, Peers: []libo2cb.Peer{{Name: "a", State: libo2cb.PeerSame}, threshold, unknown}},
			"Compared\ta     same configuration\n" +
				"Compared\tbeta  differs: dead_threshold is 61 there and 31 here; nodes is 3 nodes (b) there and 2 nodes (a) here\n" +
				"Compared\tc     unknown: nobody knows\n"},
		"from the log": {&libo2cb.PeerReport{Reason: "one cannot connect", Peers: []libo2cb.Peer{logged}},
			"Compared\tbeta  differs: dead_threshold is 61 there and 31 here (the kernel's log: words)\n"},
	} {
		var out strings.Builder
		printPeers(&out, tt.report)
		if out.String() != tt.want {
			t.Errorf("%s: %q, want %q", name, out.String(), tt.want)
		}
	}
}

// hostile is what a process can be called and a directory, too.
const hostile = "\x1b]0;p\a\nroot ok"

// Nothing that a user names reaches the terminal as more than a text within a line.
func TestHostileNames(t *testing.T) {
	holder := libo2cb.Holder{PID: 7, Command: hostile, Resource: hostile}
	for name, print := range map[string]func(*strings.Builder) error{
		"status": func(b *strings.Builder) error {
			return printStatus(b, verdict.Cluster{
				Problems: []verdict.Problem{{Result: doctor.Result{Found: hostile, Fix: hostile}}},
				Nodes:    []verdict.Node{{Name: hostile, Volumes: []string{hostile}}},
				Groups:   []verdict.Group{{Name: hostile, Node: hostile, Standby: []string{hostile}, Addresses: []string{hostile}}},
				Clnbd:    &clnbd.Report{Disks: []clnbd.Disk{{ID: hostile, Route: hostile}}, Servers: []clnbd.Server{{Resource: hostile}}},
				Status: libo2cb.Status{Domains: []libo2cb.Domain{{Name: hostile, Holders: []libo2cb.Holder{holder}}},
					Mounts: []stack.Mount{{Source: hostile, Target: hostile}}}}, true)
		},
		"acts": func(b *strings.Builder) error {
			_, err := cli.PrintLine(b, libo2cb.Eviction{Act: libo2cb.Terminate, PID: 7, Command: hostile, Uses: []string{hostile}})
			return err
		},
		"errors": func(b *strings.Builder) error { _, err := cli.Printf(b, "%v\n", errors.New(hostile)); return err },
	} {
		var b strings.Builder
		if err := print(&b); err != nil {
			t.Fatal(err)
		}
		if text := b.String(); strings.ContainsAny(text, "\x1b\a") || strings.Contains(text, "\nroot") || !strings.Contains(text, `\x1b]0;p\a\nroot ok`) {
			t.Errorf("%s: %q", name, text)
		}
	}
}
