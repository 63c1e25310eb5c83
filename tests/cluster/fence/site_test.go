// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// site is a cluster of two nodes, and a machine that serves their disks.
type site struct {
	*testing.T
	lab          *lab.Cluster
	a, b, server *lab.Node
	both         []*lab.Node
	began        time.Time
	// usualTimeouts leaves the cluster's timeouts at their defaults.
	usualTimeouts bool
	// threshold replaces rig.DeadThreshold, unless it is 0.
	threshold int
	// readDelay is how long the disks of the iSCSI target take for a read.
	readDelay time.Duration
	// programs has the o2cb_ctl of each node that runs another version.
	programs map[*lab.Node]string
	// volumeStart has the offset of the volume whose heartbeats the test reads, for each disk with partitions.
	volumeStart map[int]int64
	// keyFile is the reservation file of clnbd on the server.
	keyFile string
	// tlsKey encrypts the connections of clnbd. It may be nil.
	tlsKey []byte
	// mountPrefix is a command that runs the mount of expectMountFences.
	mountPrefix string
	// beforeThaw runs in pauseAndFence, after the fence. It may be nil.
	beforeThaw func()
}

func newSite(t *testing.T, options ...lab.Option) *site {
	began := time.Now()
	c := lab.Start(t, append([]lab.Option{lab.Nodes(3)}, options...)...)
	s := &site{T: t, lab: c, a: c.Node(0), b: c.Node(1), server: c.Node(2), both: c.Nodes()[:2], began: began}
	s.install(s.both...)
	return s
}

func (s *site) step(name string) {
	s.Helper()
	s.Logf("%3.0f s: %s", time.Since(s.began).Seconds(), name)
}

// unpacked returns a directory of tests/packages, quoted for the shell.
func (s *site) unpacked(name string) string {
	dir, err := filepath.EvalSymlinks(repo.Path(".cache/" + name))
	if err != nil {
		s.Fatalf("%v: make packages", err)
	}
	return shellword.Quote(dir)
}

// install gives nodes that have just booted the product, with its mount.ocfs2, and the initiator's programs.
func (s *site) install(nodes ...*lab.Node) {
	s.Helper()
	for _, n := range nodes {
		s.link(n)
	}
	s.each(nodes, "mv /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools; ln -s o2cb_ctl /sbin/mount.ocfs2")
	s.prepare(nodes...)
}

func (s *site) link(n *lab.Node) {
	s.Helper()
	s.run(n, "for name in o2cb_ctl o2cb ocfs2_hb_ctl; do ln -sf "+cmp.Or(s.programs[n], rig.Tool(s, "o2cb_ctl"))+" /usr/sbin/$name; done")
}

// useRelease gives nodes the last release, also after a boot. Their cluster must not be online yet.
func (s *site) useRelease(nodes ...*lab.Node) {
	s.Helper()
	s.programs = map[*lab.Node]string{}
	for _, n := range nodes {
		s.programs[n] = rig.BuildRelease(s, rig.LastRelease(s)).Program
		s.link(n)
	}
}

// prepare gives nodes the cluster's file and the initiator's programs.
func (s *site) prepare(nodes ...*lab.Node) {
	s.Helper()
	s.each(nodes, `mkdir -p /etc/ocfs2; echo '`+rig.ConfigOf(s.both, 0)+`' > `+rig.ConfigPath+`
		cd `+s.unpacked("initiator")+`
		for file in usr/sbin/iscsi* usr/sbin/multipath* usr/bin/sg_persist usr/lib/lib*.so.* usr/lib/multipath usr/lib/*-linux-gnu/*; do
			[ ! -e $file ] || [ -e /$file ] || echo $file
		done | xargs -r cp -a --parents -t /`)
}

// online starts the cluster on some nodes.
func (s *site) online(fencing bool, nodes ...*lab.Node) {
	s.Helper()
	s.each(nodes, fmt.Sprintf("o2cb_ctl configure --no-start --storage-fencing=%t; o2cb_ctl online %s", fencing, rig.Name))
	for _, n := range nodes {
		if !s.usualTimeouts {
			rig.Hasten(n)
		}
		if s.threshold != 0 {
			s.run(n, fmt.Sprintf("echo %d > /sys/kernel/config/cluster/%s/heartbeat/dead_threshold", s.threshold, rig.Name))
		}
	}
}

const makeVolume = "mkfs.ocfs2 -F -q -x -b 4096 -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=" + rig.Name + " "

// explain is a script that shows why a node has not done what a test expects.
const explain = "exec 2>&1; o2cb_ctl fence; cat /run/o2cb-fence/*.key; tail -n 25 /tmp/*.log; dmesg | tail -n 25"

// each runs a script on some nodes side by side. Each of its commands must succeed.
func (s *site) each(nodes []*lab.Node, script string) {
	s.Helper()
	var started []*lab.Process
	for _, n := range nodes {
		started = append(started, n.Start(lab.Command{Args: []string{"sh", "-ec", script}}))
	}
	for i, p := range started {
		if r := p.Wait(); r.Status != 0 {
			s.Fatalf("%s: %s: status %d\n%s%s%s", nodes[i].Name(), script, r.Status, r.Stdout, r.Stderr, nodes[i].Shell(explain).Stdout)
		}
	}
}

// expect runs a script, which must end with a status and print some texts. It returns the output.
func (s *site) expect(n *lab.Node, status int, script string, texts ...string) string {
	s.Helper()
	r := n.Run("sh", "-ec", "exec 2>&1; "+script)
	if r.Status != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(r.Stdout, text) }) {
		s.Fatalf("%s: %s: status %d, want %d and %q\n%s\n%s", n.Name(), script, r.Status, status, texts, r.Stdout, n.Shell(explain).Stdout)
	}
	if len(texts) > 0 {
		s.Logf("%s# %s\n%s", n.Name(), script, r.Stdout)
	}
	return strings.TrimSpace(r.Stdout)
}

func (s *site) run(n *lab.Node, script string) string {
	s.Helper()
	return s.expect(n, 0, script)
}

// stepLimit is longer than any step takes, also with the usual timeouts.
const stepLimit = 3 * time.Minute

// await waits until get returns a text that begins with want.
func (s *site) await(n *lab.Node, want string, get func() string) {
	s.Helper()
	var got string
	if !rig.Poll(stepLimit, 500*time.Millisecond, func() bool { got = get(); return strings.HasPrefix(got, want) }) {
		s.Fatalf("%s: got %q, want %q\n%s", n.Name(), got, want, n.Shell(explain).Stdout)
	}
}

func (s *site) report(n *lab.Node) (report fence.Report) {
	s.Helper()
	if err := json.Unmarshal([]byte(n.MustRun("o2cb_ctl", "fence", "--json").Stdout), &report); err != nil {
		s.Fatal(err)
	}
	return report
}

// awaitReport waits until the service reports a disk like this: "waiting keys=node0 missing=node1 losses=0 problem=".
// want may stop early.
func (s *site) awaitReport(n *lab.Node, disk, want string) {
	s.Helper()
	s.await(n, want, func() string {
		for _, d := range s.report(n).Disks {
			if d.Name == filepath.Base(disk) {
				return fmt.Sprintf("%s keys=%s missing=%s losses=%d problem=%s.", d.State, strings.Join(d.Keys, ","), strings.Join(d.Missing, ","), d.Losses, d.Problem)
			}
		}
		return "no such disk"
	})
}

const protectedForBoth = "protected keys=node0,node1 missing= losses=0 problem=."

const servicePID = `$(sed 's/.*"pid":\([0-9]*\).*/\1/' /run/o2cb-fence/report.json)`

func (s *site) killService(n *lab.Node) {
	s.Helper()
	s.run(n, "pid="+servicePID+"; kill -KILL $pid; while [ -e /proc/$pid/exe ]; do sleep 0.1; done")
}

// awaitReset waits until a node resets itself, and returns the console's line that says why.
func (s *site) awaitReset(n *lab.Node) string {
	s.Helper()
	began := time.Now()
	select {
	case <-n.Off():
	case <-time.After(stepLimit):
		s.Fatalf("%s does not reset itself\n%s", n.Name(), n.Shell(explain).Stdout)
	}
	why := ""
	for line := range strings.Lines(rig.Console(s, n)) {
		if strings.Contains(line, "declared it dead") || strings.Contains(line, "fencing this system") || strings.Contains(line, "panic forced after error") {
			why = strings.TrimSpace(line)
		}
	}
	s.Logf("%s is off after %.2f s: %s", n.Name(), time.Since(began).Seconds(), cmp.Or(why, "its console does not say why"))
	return why
}

// awaitReplay waits until a survivor's kernel has recovered a node on some volumes, and returns how long that
// took since a time.
func (s *site) awaitReplay(since time.Time, node, volumes int, survivors ...*lab.Node) time.Duration {
	s.Helper()
	s.await(survivors[0], "done", func() string {
		log := ""
		for _, n := range survivors {
			log += n.MustRun("dmesg").Stdout
		}
		if strings.Count(log, fmt.Sprintf("End replay journal (node %d,", node)) >= volumes {
			return "done"
		}
		return ""
	})
	s.Logf("node %d was recovered after %.1f s", node, time.Since(since).Seconds())
	return time.Since(since)
}

// expectQuickReset thaws a node, and returns the console's line that says why the service has reset it.
func (s *site) expectQuickReset(n *lab.Node, thaw func()) string {
	s.Helper()
	thaw()
	thawed := time.Now()
	why := s.awaitReset(n)
	// A busy host delays the guest, so only a soak run has the limit.
	if took := time.Since(thawed); took > time.Second && rig.Soaking() {
		s.Errorf("%s ran for %v, which is more than a second", n.Name(), took)
	}
	if !strings.Contains(why, "declared it dead") {
		s.Errorf("the service has not reset %s", n.Name())
	}
	return why
}

// reboot boots a node that is off, or cuts its power first. The node has neither disks nor a cluster.
func (s *site) reboot(n *lab.Node) {
	s.Helper()
	n.Reboot()
	s.install(n)
}

// is turns a condition into a text for await.
func is(condition bool) string { return strconv.FormatBool(condition) }
