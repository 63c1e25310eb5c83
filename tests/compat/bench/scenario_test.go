// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"encoding/binary"
	"flag"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/compat/bench/worker"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

var rowsFlag = flag.String("rows", "", "a regular expression for the rows of BenchmarkRivals and BenchmarkRelease")

// wanted reports whether -rows selects a row.
func wanted(b *testing.B, title string) bool {
	matches, err := regexp.MatchString(*rowsFlag, title)
	if err != nil {
		b.Fatalf("-rows: %v", err)
	}
	return matches
}

// cacheExpiry is long enough for libo2dlm to release the locks that it has cached.
const cacheExpiry = 25 * time.Millisecond

// placement says where the second process of a scenario runs.
type placement int

const (
	noPeer placement = iota
	sameNode
	otherNode
)

// scenario is what each contender does in a round.
type scenario struct {
	peer       placement
	operations int                      // in one round
	prepare    func(own, peer *process) // optional
	round      func(own, peer *process, round int) time.Duration
}

func cycle(p *process, c worker.Cycle) time.Duration {
	return p.call(worker.Request{Cycle: &c}).Took
}

// sameName takes and releases one lock, after enough uses for a cache to keep it.
func sameName(uses, clients int) scenario {
	return scenario{operations: uses, round: func(own, _ *process, _ int) time.Duration {
		return cycle(own, worker.Cycle{Names: 1, Clients: clients, Uses: uses, WarmUp: 10})
	}}
}

// newNames uses each name once. The peer is idle, but the kernel has to ask its node about each name.
func newNames(uses int, peer placement) scenario {
	return scenario{peer: peer, operations: uses, round: func(own, _ *process, round int) time.Duration {
		return cycle(own, worker.Cycle{First: round * uses, Names: uses, Clients: 1, Uses: uses})
	}}
}

// manyNames goes through names that this process has used twice before. If there are fewer uses than
// names, the next round continues with the next names.
func manyNames(names, uses, clients int) scenario {
	return scenario{
		operations: uses,
		prepare:    func(own, _ *process) { cycle(own, worker.Cycle{Names: names, Clients: clients, Uses: 2 * names}) },
		round: func(own, _ *process, round int) time.Duration {
			return cycle(own, worker.Cycle{First: round * uses % names, Names: min(names, uses), Clients: clients, Uses: uses})
		},
	}
}

// usedElsewhere is manyNames with names that the other node has used last.
func usedElsewhere(names, uses, clients int) scenario {
	s := manyNames(names, uses, clients)
	return scenario{
		peer:       otherNode,
		operations: uses,
		prepare:    func(_, peer *process) { s.prepare(peer, nil) },
		round: func(own, peer *process, round int) time.Duration {
			s.round(peer, nil, round)
			time.Sleep(cacheExpiry)
			return s.round(own, nil, round)
		},
	}
}

// handOver lets two processes walk around a ring of locks. They step in turn, so the steps of both count.
func handOver(steps int, peer placement) scenario {
	return scenario{peer: peer, operations: 2 * steps, round: func(own, peer *process, _ int) time.Duration {
		own.call(worker.Request{Enter: &worker.Enter{Position: 0}})
		peer.call(worker.Request{Enter: &worker.Enter{Position: 1}})
		walk := worker.Request{Walk: &worker.Walk{Steps: steps}}
		own.send(walk)
		peer.send(walk)
		return (own.receive().Took + peer.receive().Took) / 2
	}}
}

// contest is a scenario and the command lines of the workers that compete in it.
type contest struct {
	scenario
	nodes    [2]*lab.Node // nil for this machine
	commands [][]string
	pause    time.Duration // after each turn
	next     int           // the number of the next round
	times    times         // with a column for each command
}

// run starts the workers and adds rounds to c.times, at least minRounds, and more until the
// duration has passed. The first round of new processes is not counted.
func (c *contest) run(b *testing.B, minRounds int, duration time.Duration) {
	own, peers := make([]*process, len(c.commands)), make([]*process, len(c.commands))
	for i, command := range c.commands {
		own[i] = startProcess(b, c.nodes[0], command)
		switch c.peer {
		case sameNode:
			peers[i] = startProcess(b, c.nodes[0], command)
		case otherNode:
			peers[i] = startProcess(b, c.nodes[1], command)
		}
		if c.prepare != nil {
			c.prepare(own[i], peers[i])
		}
	}
	round := func() []time.Duration {
		row := make([]time.Duration, len(own))
		for step := range own {
			i := inTurn(c.next, step, len(own))
			row[i] = c.round(own[i], peers[i], c.next)
			time.Sleep(c.pause)
		}
		c.next++
		return row
	}
	round()
	for done, start := 0, time.Now(); done < minRounds || time.Since(start) < duration; done++ {
		c.times = append(c.times, round())
	}
	for _, p := range append(own, peers...) {
		if p != nil {
			p.stop()
		}
	}
}

// startPair boots two nodes that can take locks. Their second disk is for lostIncrements.
func startPair(b *testing.B) *lab.Cluster {
	c := lab.Start(b, lab.ExactTimers(), lab.Nodes(2), lab.Memory("1G"), lab.Disk("data", "64M"), lab.Disk("counter", "1M"))
	rig.OnlineWithDefaults(b, c)
	rig.Format(c)
	rig.Heartbeat(b, c)
	return c
}

// lostIncrements runs one worker on each node. Four clients of each increment a counter on the
// shared disk under one lock. It returns how many increments were lost, and how many were made.
func lostIncrements(b *testing.B, c *lab.Cluster, commands ...[]string) (lost, made uint64) {
	counter := func() uint64 {
		disk, err := os.ReadFile(c.DiskFile(1))
		if err != nil {
			b.Fatal(err)
		}
		return binary.LittleEndian.Uint64(disk)
	}
	before := counter()
	var workers []*process
	for i, command := range commands {
		workers = append(workers, startProcess(b, c.Node(i), command))
	}
	count := func(duration time.Duration) {
		for _, p := range workers {
			p.send(worker.Request{Count: &worker.Count{Device: c.Disk(1), Clients: 4, For: duration}})
		}
		for _, p := range workers {
			made += p.receive().Increments
		}
	}
	count(0) // connects the clients, so that both nodes start the long run together
	count(2 * time.Second)
	for _, p := range workers {
		p.stop()
	}
	return made - (counter() - before), made
}

// checkExclusion fails the benchmark unless the worker's lock excludes other goroutines and other nodes.
func checkExclusion(b *testing.B, c *lab.Cluster, name string, command []string) {
	lost, made := lostIncrements(b, c, command, command)
	if lost != 0 {
		b.Fatalf("%s does not exclude: %d of %d increments were lost", name, lost, made)
	}
	fmt.Printf("%s excludes: none of %d increments was lost\n", name, made)
}
