// SPDX-License-Identifier: Apache-2.0

package chaos

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

var stockFlag = flag.Bool("stock", false, "run TestAllCalls on Debian's kernel with two processors")

// kind is a way to run a program.
type kind struct{ name, command string }

const (
	lockGroup = "4000"
	stopFile  = "/tmp/stop"

	asAnn       = "setpriv --reuid=4001 --regid=4001 --groups=" + lockGroup + " "
	asBob       = "setpriv --reuid=4002 --regid=4002 --groups=" + lockGroup + " "
	ownRun      = `unshare -m sh -c 'mount -n -t tmpfs none /run && exec "$@"' sh `
	readOnlyRun = `unshare -m sh -c 'mount -n --bind /run /run && mount -n -o remount,bind,ro /run && exec "$@"' sh `
	ownPIDs     = "unshare --pid --kill-child --mount-proc "
)

var (
	kinds = []kind{
		{"root", "/opt/caller"},
		{"own /run", ownRun + "/opt/caller"},
		{"a user with a read-only /run", readOnlyRun + asAnn + "/opt/caller"},
		{"a user", asAnn + "/opt/caller"},
		{"another user", asBob + "/opt/caller"},
		{"own /run and PID namespace", ownPIDs + ownRun + "/opt/caller"},
		{"read-only /run", readOnlyRun + "/opt/caller"},
	}

	// Programs of both versions share the locks, and most of them cannot use the node's claim file.
	kindsWithReleased = []kind{
		kinds[0], kinds[2], kinds[6],
		{"released", "/opt/released"},
		{"released, with a read-only /run", readOnlyRun + "/opt/released"},
		{"released, as a user with a read-only /run", readOnlyRun + asBob + "/opt/released"},
		{"released, in its own PID namespace", ownPIDs + "/opt/released"},
		{"released, with its own /run", ownRun + "/opt/released"},
	}
)

const (
	callersPerNode = 3
	releasedNode   = 2
	killInterval   = 5 * time.Second

	// stallLimit is how long all callers of a node may go without a lock, on the busiest machine.
	stallLimit = 2 * time.Minute
)

// TestAllCalls has all kinds of processes make all calls of the library, and kills some of them. Afterwards each node
// gets each lock, no thread is left in the lock manager, and the cluster goes offline.
func TestAllCalls(t *testing.T) {
	outlive(t, clusterWithGroup, func(tb lab.TB, c *lab.Cluster) {
		s := newCallStorm(tb, c)
		s.run(stormTime(tb, time.Minute))
		s.stop()
		s.verify()
	})
}

// clusterWithGroup returns three nodes with the default timeouts and a lock group.
func clusterWithGroup(tb lab.TB) *lab.Cluster {
	tb.Helper()
	options := []lab.Option{lab.Nodes(3), lab.Disk("heartbeat", "64M"), lab.Disk("registers", "1M")}
	if *stockFlag {
		options = append(options, lab.QEMU(), lab.Processors(2))
	} else if isLongRun() {
		options = append(options, lab.ExactTimers())
	}
	c := lab.Start(tb, options...)
	for _, n := range c.Nodes() {
		n.MustShell("mkdir -p /etc/default && echo O2CB_LOCK_GROUP=" + lockGroup + " >>/etc/default/o2cb && chmod 666 " + c.Disk(1))
	}
	rig.Load(tb, c)
	rig.OnlineWithDefaults(tb, c)
	rig.Format(c)
	rig.Heartbeat(tb, c)
	return c
}

// caller is a process of the program in ./caller.
type caller struct {
	*lab.Process
	kind   kind
	node   int
	killed bool
	read   int // bytes of its output
}

type callStorm struct {
	tb       lab.TB
	cluster  *lab.Cluster
	kinds    [][]kind // by node
	callers  []*caller
	unused   map[string]bool // calls, options and kinds that have yet to succeed
	holds    map[string]int  // by kind
	lastHold []time.Time     // by node
}

func newCallStorm(tb lab.TB, c *lab.Cluster) *callStorm {
	s := &callStorm{tb: tb, cluster: c, unused: callsAndOptions(), holds: map[string]int{}}
	program := buildProgram(tb, "./caller", fault{name: "caller"})
	for _, n := range c.Nodes() {
		n.Push(program, "/opt/caller")
		s.kinds = append(s.kinds, kinds)
	}
	if commits := releases(); len(commits) > 0 {
		c.Node(releasedNode).Push(buildAt(tb, commits[len(commits)-1], "caller"), "/opt/released")
		s.kinds[releasedNode] = kindsWithReleased
	}
	for node := range c.Nodes() {
		for _, k := range s.kinds[node] {
			s.unused[k.name] = true
		}
		for range callersPerNode {
			s.start(node)
		}
		s.lastHold = append(s.lastHold, time.Now())
	}
	return s
}

// callsAndOptions takes the names from the library, so that a new one fails the test until the caller uses it.
func callsAndOptions() map[string]bool {
	names := map[string]bool{}
	for _, value := range []any{&libo2dlm.Domain{}, &libo2dlm.Hold{}, &libo2dlm.Mutex{}, &libo2dlm.Lease{}, &libo2dlm.Semaphore{}, &libo2dlm.Permit{}} {
		pointer := reflect.TypeOf(value)
		for method := range pointer.Methods() {
			names[pointer.Elem().Name()+"."+method.Name] = true
		}
	}
	for field := range reflect.TypeFor[libo2dlm.JoinOptions]().Fields() {
		names["JoinOptions."+field.Name] = true
	}
	return names
}

// start starts a caller of the next kind.
func (s *callStorm) start(node int) {
	pause := 500 * time.Millisecond
	if isLongRun() {
		pause = 3 * time.Millisecond
	}
	k := s.kinds[node][len(s.callers)%len(s.kinds[node])]
	script := fmt.Sprintf("umask 077; exec %s storm %s %v %s", k.command, s.cluster.Disk(1), pause, stopFile)
	p := s.cluster.Node(node).Start(lab.Command{Args: []string{"sh", "-c", script}})
	s.callers = append(s.callers, &caller{Process: p, kind: k, node: node})
}

func (s *callStorm) alive() []*caller {
	return slices.DeleteFunc(slices.Clone(s.callers), func(c *caller) bool { return c.killed })
}

// run lasts for d, and longer until each call has succeeded.
func (s *callStorm) run(d time.Duration) {
	began := time.Now()
	for time.Since(began) < d || len(s.unused) > 0 {
		time.Sleep(killInterval)
		s.readOutput()
		if time.Since(began) > d+endLimit {
			s.tb.Fatalf("these have never succeeded: %v\n%s", slices.Sorted(maps.Keys(s.unused)), s.sleepers())
		}
		if node := slices.IndexFunc(s.lastHold, func(t time.Time) bool { return time.Since(t) > stallLimit }); node >= 0 {
			s.tb.Fatalf("node %d has got no lock for %v\n%s", node, stallLimit, s.sleepers())
		}
		alive := s.alive()
		for _, c := range alive {
			select {
			case <-c.Done():
				s.tb.Fatalf("a caller on node %d (%s) has ended: %s", c.node, c.kind.name, c.Stderr())
			default:
			}
		}
		victim := alive[rand.IntN(len(alive))]
		victim.killed = true
		victim.Kill(syscall.SIGKILL)
		s.start(victim.node)
	}
	s.tb.Logf("Linux %s, %v, %d programs; holds: %v", s.cluster.Kernel(), time.Since(began).Round(time.Second), len(s.callers), s.holds)
}

// readOutput judges the complete lines that the callers have printed since the last call.
func (s *callStorm) readOutput() {
	for _, c := range s.callers {
		text := c.Stdout()[c.read:]
		text = text[:strings.LastIndexByte(text, '\n')+1]
		c.read += len(text)
		for line := range strings.Lines(text) {
			switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word {
			case "used":
				delete(s.unused, rest)
			case "holds":
				if n, _ := strconv.Atoi(rest); n > 0 {
					s.holds[c.kind.name] += n
					s.lastHold[c.node] = time.Now()
					delete(s.unused, c.kind.name)
				}
			default:
				s.tb.Errorf("node %d (%s): %s", c.node, c.kind.name, line)
			}
		}
	}
}

func (s *callStorm) stop() {
	for _, n := range s.cluster.Nodes() {
		n.MustRun("touch", stopFile)
	}
	for _, c := range s.alive() {
		s.await(c.Process, fmt.Sprintf("a caller on node %d (%s)", c.node, c.kind.name))
	}
	s.readOutput()
}

func (s *callStorm) await(p *lab.Process, what string) {
	ctx, cancel := context.WithTimeout(context.Background(), stallLimit)
	defer cancel()
	if r, err := p.Await(ctx); err != nil || r.Status != 0 {
		if err != nil {
			p.Kill(syscall.SIGQUIT) // for the stacks of its goroutines
		}
		sleepers := s.sleepers()
		s.tb.Fatalf("%s: status %d, %v: %s\n%s", what, r.Status, err, p.Stderr(), sleepers)
	}
}

// onAll runs a script on all nodes at once.
func (s *callStorm) onAll(script string) {
	var all []*lab.Process
	for _, n := range s.cluster.Nodes() {
		all = append(all, n.Start(lab.Command{Args: []string{"sh", "-ec", script}}))
	}
	for node, p := range all {
		s.await(p, fmt.Sprintf("node %d: %s", node, script))
	}
}

// findSleepers prints the stack files of the threads that are in dlmfs.
const findSleepers = "grep -ls dlmfs_ /proc/[0-9]*/task/*/stack"

func (s *callStorm) verify() {
	s.onAll("/opt/caller verify") // at once, because only its own node can take the lease of a killed owner
	s.onAll(`test -e /proc/self/stack; while [ -n "$(` + findSleepers + `)" ]; do sleep 0.2; done`)
	flagPrefix := dlmfs.Flag("")[:len(".gate#H")]
	s.onAll(`while ls -A /dlm/*/ | grep -F '` + flagPrefix + `' >&2; do sleep 1; done`) // no stale flag stays
	tool := rig.Tool(s.tb, "o2cb_ctl")
	s.onAll(tool + " heartbeat stop " + s.cluster.Disk(0))
	s.onAll(tool + " offline " + rig.Name + `; test -z "$(ls /dlm)$(ls /sys/kernel/config/cluster)"`)
}

// sleepers describes the threads of all nodes that are in dlmfs.
func (s *callStorm) sleepers() string {
	const script = `for f in $(` + findSleepers + `); do
		echo $f $(grep -o '[a-z_]*dlm[a-z_]*' $f) $(readlink ${f%stack}fd/* | grep '^/dlm/.*/')
	done; dmesg | tail -n 10`
	var b strings.Builder
	for _, n := range s.cluster.Nodes() {
		fmt.Fprintf(&b, "%s:\n%s", n.Name(), n.Shell(script).Stdout)
	}
	return b.String()
}
