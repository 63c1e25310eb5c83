// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/outside/history"
	"github.com/o2cb-go/o2cb/tests/outside/report"
)

var (
	nodesFlag     = flag.Int("nodes", 2, "the number of nodes: 2 or 3")
	cutsFlag      = flag.Int("cuts", 20, "the number of power cuts; -time can end the series earlier")
	clientsFlag   = flag.String("clients", "web,lock", "the clients, separated by commas: web, lock, nfs, or all; web always runs")
	pacemakerFlag = flag.Bool("pacemaker", false, "measure Pacemaker, with only the web client; it has fence devices, or sbd with -watchdog")
)

// measured are the clients that the measurement can run.
var measured = []string{history.Web, history.Lock, history.NFS}

// manager is what moves the services.
type manager struct {
	name       string
	setUp      func(*run)                        // forms the cluster, and starts the services
	ready      func(*run)                        // waits until the cluster is prepared for a power cut
	move       func(service, node string) string // returns a command
	milestones []milestone
}

// series is a cluster whose power is cut again and again.
type series struct {
	*run
	manager
	folder string
	cuts   map[*lab.Node]int
	times  map[string][]time.Duration // by client or milestone
}

// TestFailover measures how long the clients wait after a power cut of the node that runs the services.
func TestFailover(t *testing.T) {
	rig.Soak(t)
	known := readKnown(t)
	wanted, m := chooseSetup(t)
	title := fmt.Sprintf("%s-%d-nodes-%s", m.name, wanted.size, wanted.disk.name)
	if wanted.fence {
		title += "-fence"
	}
	if wanted.watchdog {
		title += "-watchdog"
	}
	s := series{run: boot(t, wanted, rand.New(rand.NewPCG(*seedFlag, 0))), manager: m,
		cuts: make(map[*lab.Node]int), times: make(map[string][]time.Duration)}
	s.folder = filepath.Join(reportFolder(), title+"-"+strings.Join(s.running(measured...), "-"))
	s.begin()
	defer func() {
		t.Logf("%s, seed %d; the records and the logs are in %s\n%s", title, *seedFlag, s.folder, s.summary())
	}()

	var verdicts []history.Verdict
	for last := false; !last; {
		c := s.cutOnce(len(verdicts) + 1)
		last = len(verdicts)+1 == *cutsFlag || *timeFlag > 0 && s.now()+c.End-c.Begin > *timeFlag
		if last {
			clear(s.unchecked)
		}
		s.readBack(c)
		if last {
			c.Fsck = s.fsck()
		}
		v := known.Judge(c)
		verdicts = append(verdicts, v)
		if err := report.Write(s.folder, verdicts); err != nil {
			t.Fatal(err)
		}
		logVerdict(t, v)
		s.profile(c, report.Stem(v, len(verdicts)))
	}
}

func chooseSetup(t *testing.T) (setup, manager) {
	chosen := choose(t, "-disks", *disksFlag, disks, func(d disk) string { return d.name })
	clients := append(choose(t, "-clients", *clientsFlag, measured, func(name string) string { return name }), history.Web)
	switch {
	case *nodesFlag != 2 && *nodesFlag != 3:
		t.Fatalf("-nodes is %d; use 2 or 3", *nodesFlag)
	case *cutsFlag < 1:
		t.Fatalf("-cuts is %d; use 1 or more", *cutsFlag)
	case len(chosen) != 1:
		t.Fatalf("-disks has %q; name one kind", *disksFlag)
	case *pacemakerFlag && chosen[0].name == "clnbd":
		t.Fatal("Pacemaker's nodes do not have clnbd; use -disks plain or iscsi")
	case *pacemakerFlag && *watchdogFlag && *fenceFlag:
		t.Fatal("Pacemaker gets either fence devices or sbd; leave out -fence or -watchdog")
	case *watchdogFlag && !chosen[0].fences: // make failover asks for a plain disk
		chosen = choose(t, "-disks", "iscsi", disks, func(d disk) string { return d.name })
	}
	s, m := setup{}, clinit
	if *pacemakerFlag {
		s = setup{root: "systemd-installed-agents-pacemaker", disk: chosen[0], fence: !*watchdogFlag, watchdog: *watchdogFlag,
			without: []string{history.Status, history.Clstat}}
		// Pacemaker starts dlm_controld itself, and must not start with the sample of Corosync's configuration.
		s.masked = "o2cb ocfs2 dlm corosync pacemaker ssh"
		m, clients = pacemaker, []string{history.Web}
	} else {
		s = newSetup(chosen[0], productUnderTest(t))
	}
	s.size, s.masked = *nodesFlag, s.masked+" postgresql postgresql@ nbd-server"
	if !slices.Contains(clients, history.NFS) {
		s.masked += " nfs-server" // it would run on every node, which the rules count as two owners
	}
	for _, client := range history.Ledgers {
		if !slices.Contains(clients, client) {
			s.without = append(s.without, client)
		}
	}
	return s, m
}

func (s series) begin() {
	s.setUp(s.run)
	s.earlier, s.unchecked = make(map[string][]string), make(map[string]int)
	s.watchNodes()
	s.listen(s.client, "pages")
	if s.has(history.NFS) {
		s.listen(s.client, "records")
	}
	s.awaitHealth(0)
}

// awaitHealth waits until all clients get answers, and the cluster can survive the next cut.
func (s series) awaitHealth(since time.Duration) {
	if !s.wait(history.Rejoin+time.Minute, func() bool { return s.answered(s.clients(), 2*time.Second) && s.unhealthy(since) == nil }) {
		s.t.Fatalf("the cluster does not become healthy: %v\n%s", s.unhealthy(since), s.describe())
	}
	s.ready(s.run)
}

// chooseVictim moves the services to a node that has had the fewest cuts. Otherwise they would only
// alternate between the first two nodes.
func (s series) chooseVictim() *lab.Node {
	s.wait(time.Minute, func() bool { return s.owner(s.slowest()) != nil })
	victim := s.owner(s.slowest())
	for _, n := range s.nodes {
		if victim == nil || s.cuts[n] < s.cuts[victim] {
			victim = n
		}
	}
	for _, service := range s.running(history.Services...) {
		if s.owner(service) != victim {
			s.inject(victim, s.move(service, victim.Name()))
			s.wait(time.Minute, func() bool { return s.owner(service) == victim })
			s.sleep(2 * time.Second) // earlier answers came from the other node
			s.awaitHealth(0)
		}
	}
	s.cuts[victim]++
	return victim
}

// cutOnce cuts the power of the active node, and switches it on again when the clients get answers.
func (s series) cutOnce(number int) *history.Case {
	victim := s.chooseVictim()
	c := s.newCase("cut-active")
	c.Allowed = history.Allowed{Nodes: []string{victim.Name()}, Outage: afterDeath}
	s.current = c
	for _, e := range s.recorded() {
		if e.Kind == history.Reset || e.Kind == history.Fenced {
			s.t.Errorf("%s went down between two cuts: %s %s", e.Node, e.Kind, e.Text)
		}
	}
	s.awaitReports(c)
	// The kernel's longest period is 5 s.
	time.Sleep(time.Duration(s.random.Int64N(int64(5 * time.Second))))
	c.Struck = s.now()
	s.powerOff(victim)

	survivors := slices.DeleteFunc(s.clients(), func(client history.Client) bool { return client.Node == victim.Name() })
	s.sleep(4 * time.Second)
	if !s.wait(afterDeath, func() bool { return s.answered(survivors, 1500*time.Millisecond) }) {
		s.t.Errorf("cut %d: a client gets no answer\n%s", number, s.describe())
	}
	s.sleep(2 * time.Second)
	if !*pacemakerFlag {
		s.checkFence(victim, quickFence)
	}
	c.Repaired = s.now()
	s.powerOn(victim)
	s.awaitHealth(c.Repaired)
	s.cut(c)

	var waits []string
	for _, name := range s.running(measured...) {
		var longest time.Duration
		for _, client := range survivors {
			if client.Name == name {
				waited, _ := c.Recovery(client) // awaitHealth has seen an answer
				longest = max(longest, waited)
			}
		}
		s.times[name] = append(s.times[name], longest)
		waits = append(waits, fmt.Sprintf("%s %.1f s", name, longest.Seconds()))
	}
	s.t.Logf("cut %d of %s: %s", number, victim.Name(), strings.Join(waits, ", "))
	for _, o := range c.Outages(history.Client{Name: history.Web}) {
		if o.From >= c.Struck+s.times[history.Web][number-1] {
			s.t.Logf("web waited again, from %.1f s to %.1f s; the power came back at %.1f s", (o.From - c.Struck).Seconds(), (o.To - c.Struck).Seconds(), (c.Repaired - c.Struck).Seconds())
		}
	}
	return c
}

// summary returns a table of the clients' waits and of the milestones.
func (s series) summary() string {
	rows := s.running(measured...)
	for _, m := range s.milestones {
		rows = append(rows, m.name)
	}
	text := "| seconds after the cut | cuts | shortest | median | longest |\n|---|--:|--:|--:|--:|\n"
	for _, row := range rows {
		if all := slices.Sorted(slices.Values(s.times[row])); len(all) > 0 {
			n := len(all)
			text += fmt.Sprintf("| %s | %d | %.1f | %.1f | %.1f |\n", row, n, all[0].Seconds(), (all[(n-1)/2]+all[n/2]).Seconds()/2, all[n-1].Seconds())
		}
	}
	return text
}
