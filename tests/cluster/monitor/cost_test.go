// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	thisBuild   = "/usr/sbin/o2cb_ctl"
	lastRelease = "/usr/sbin/release/o2cb_ctl"

	// otherPrograms are the programs that a command may start besides one for each disk: itself, and ask-peers
	// for the checks of doctor and for its verdict.
	otherPrograms = 3
	// statusCalls is the limit for status with 30 volumes.
	statusCalls = 19_000
	// absentNodes is how many nodes are added that are switched off.
	absentNodes = 100
)

// TestCostOfStatus counts the programs and the system calls of status, doctor and metrics, for this build and for the
// last release. It prints a table.
func TestCostOfStatus(t *testing.T) {
	rig.Soak(t)
	release := rig.BuildRelease(t, rig.LastRelease(t))
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "1G"), lab.Memory("1500M"))
	n := c.Node(0)
	n.MustShell("modprobe dm-mod && mkdir /usr/sbin/release && mv /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools && : >/etc/fstab")
	n.Push(release.Program, lastRelease)
	rig.Install(t, n, "ocfs2_hb_ctl", "mount.ocfs2")
	rig.Configure(c)
	n.MustRun(thisBuild, "online", rig.Name)

	compare := func(verb string, volumes, nodes int) cost {
		t.Helper()
		before, now := measure(t, n, lastRelease, verb), measure(t, n, thisBuild, verb)
		t.Logf("%-7s %2d volumes, %3d nodes: release %v; this build %v", verb, volumes, nodes, before, now)
		if now.calls["execve"] > volumes+otherPrograms {
			t.Errorf("%s starts %d programs for %d volumes", verb, now.calls["execve"], volumes)
		}
		if now.verdict != before.verdict || now.verdict == "" {
			t.Errorf("%s has the verdict %q, and %q in the release", verb, now.verdict, before.verdict)
		}
		return now
	}
	var status cost
	mounted := 0
	for _, volumes := range []int{3, 30} {
		mountVolumes(n, c.Disk(0), mounted+1, volumes)
		mounted = volumes
		// Until o2cb-fence has seen the heartbeats on all volumes, status has to watch the disks itself.
		rig.Await(t, n, "o2cb-fence knows all volumes",
			fmt.Sprintf("%s status --json | jq -e '.fencing.beating | length == %d'", thisBuild, volumes), thisBuild+" status --json")
		status = compare("status", volumes, 1)
		compare("doctor", volumes, 1)
		compare("metrics", volumes, 1)
	}
	if status.calls["total"] > statusCalls {
		t.Errorf("status makes more than %d system calls: %v", statusCalls, status.calls)
	}

	// For a node that is not connected, the comparison of the configurations reads all disks too.
	n.WriteFile(rig.ConfigPath, []byte(withAbsentNodes(rig.Config(c))), 0o644)
	n.MustRun(thisBuild, "apply", "--yes")
	large := compare("status", mounted, 1+absentNodes)
	// Only configfs is read with openat2. A node has four attributes, which status and its child ask-peers each read once.
	if more := large.calls["openat2"] - status.calls["openat2"]; more > 2*4*absentNodes {
		t.Errorf("status opens %d files for %d more nodes", more, absentNodes)
	}
}

// mountVolumes makes the volumes with the numbers first to last on slices of a disk, and mounts them.
func mountVolumes(n *lab.Node, device string, first, last int) {
	n.MustShell(fmt.Sprintf(`set -e
		for i in $(seq %d %d); do
			dmsetup create v$i --noudevsync --table "0 65536 linear %s $((i * 65536))"
			dmsetup mknodes
			mkfs.ocfs2 -F -q -x -b 4096 -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=%s /dev/mapper/v$i </dev/null
			mkdir /v$i
			echo "/dev/mapper/v$i /v$i ocfs2 _netdev 0 0" >>/etc/fstab
		done
		mount -aF -t ocfs2`, first, last, device, rig.Name))
}

// withAbsentNodes adds absentNodes to the configuration of one node. Their addresses are on the guest's loopback interface.
func withAbsentNodes(config string) string {
	var b strings.Builder
	b.WriteString(strings.Replace(config, "node_count = 1\n", fmt.Sprintf("node_count = %d\n", 1+absentNodes), 1))
	for i := 1; i <= absentNodes; i++ {
		fmt.Fprintf(&b, "\nnode:\n\tnumber = %d\n\tcluster = %s\n\tip_port = 7777\n\tip_address = 127.1.0.%[1]d\n\tname = n%[1]d\n", i, rig.Name)
	}
	return b.String()
}

// cost is what one command needs, with its child processes.
type cost struct {
	calls   map[string]int // by name, and their "total"
	elapsed time.Duration  // without strace
	verdict string         // the line of the output that has it
}

func (c cost) String() string {
	return fmt.Sprintf("%3d programs, %6d calls, %4.1f s", c.calls["execve"], c.calls["total"], c.elapsed.Seconds())
}

// schedulerCalls are not counted, because their number depends on the load of the host.
const schedulerCalls = "futex,nanosleep,clock_gettime,sched_yield,rt_sigaction,rt_sigprocmask,rt_sigreturn,epoll_pwait,gettimeofday,getpid,tgkill"

// measure runs a command twice: for its time, and under strace.
func measure(t *testing.T, n *lab.Node, program, verb string) cost {
	t.Helper()
	began := time.Now()
	output := n.Run(program, verb).Stdout
	c := cost{calls: map[string]int{}, elapsed: time.Since(began), verdict: verdictIn(verb, output)}

	traced := n.Run("strace", "-f", "-c", "-U", "name,calls", "-o", "/tmp/calls", "-e", "trace=!"+schedulerCalls, program, verb)
	if slow := verdictIn(verb, traced.Stdout); slow != c.verdict && program == thisBuild {
		t.Errorf("%s has the verdict %q, but %q if strace slows it down:\n%s", verb, c.verdict, slow, traced.Stdout)
	}
	for line := range strings.Lines(string(n.Pull("/tmp/calls"))) {
		if fields := strings.Fields(line); len(fields) == 2 {
			if count, err := strconv.Atoi(fields[1]); err == nil {
				c.calls[fields[0]] = count
			}
		}
	}
	if c.calls["total"] == 0 || c.calls["execve"] == 0 {
		t.Fatalf("strace has counted nothing for %s %s: %s", program, verb, traced.Stderr)
	}
	return c
}

// verdictIn returns the line with the verdict from the output of a verb, or "".
func verdictIn(verb, output string) string {
	for line := range strings.Lines(output) {
		line = strings.TrimSpace(line)
		isOfDoctor := strings.HasPrefix(line, "status: ")
		isOfMetrics := strings.HasPrefix(line, "o2cb_verdict{") && strings.HasSuffix(line, " 1")
		if verb == "status" || isOfDoctor || isOfMetrics {
			return line
		}
	}
	return ""
}
