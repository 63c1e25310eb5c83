// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// This file plays one script on two sets of machines: with the C tools, and with our package. Both have systemd and
// the default timeouts. plain_test.go has the scripts.

// twinFunctions are the shell functions of the scripts. D has the disks. left starts no program before it has
// seen the processes and their files, so that it sees them directly after the last command.
const twinFunctions = `
conf() { # NAME:NUMBER:HOST...
	{ printf 'cluster:\n\tname = %s\n\theartbeat_mode = %s\n\tnode_count = %d\n\n' $CLUSTER ${MODE:-local} $#
	for n; do printf "node:\n\tcluster = $CLUSTER\n\tname = %s\n\tnumber = %d\n\tip_port = 7777\n\tip_address = $NET%d\n\n" ${n//:/ }; done; } >/etc/ocfs2/cluster.conf
}
two() { conf alpha:1:1 beta:2:2; }
format() { yes | mkfs.ocfs2 -q -F -b 4k -C 4k -N 2 -J size=4M "$@" >/dev/null; }
fstab() { for i; do echo "${D[$i]} /v$i ocfs2 _netdev,x-systemd.requires=o2cb.service$OPTIONS 0 0"; done >/etc/fstab; }
unit() { printf '[Unit]\nRequires=o2cb.service\nAfter=o2cb.service\n[Mount]\nWhat=%s\nWhere=/v%s\nType=ocfs2\nOptions=_netdev\n[Install]\nWantedBy=multi-user.target\n' ${D[$1]} $1 >/etc/systemd/system/v$1.mount; }
copy() { sync; dd if=$1 of=$2 bs=4M iflag=direct conv=fsync status=none; }
lvm() { LD_LIBRARY_PATH=$LVM/usr/lib/x86_64-linux-gnu:$LVM/lib/x86_64-linux-gnu PATH=$LVM/sbin:$LVM/usr/sbin:$PATH DM_DISABLE_UDEV=1 command lvm "$@"; }
services() { for p in /proc/[0-9]*; do read -r name <$p/comm && case $name in o2cb* | o2hbmonitor) [ -e $p/exe ] && echo $p; esac; done 2>/dev/null; }
left() {
	shopt -s nullglob
	local clusters=(/sys/kernel/config/cluster/*/) regions=(/sys/kernel/config/cluster/*/heartbeat/*/) processes= open=
	for p in $(services); do
		[ -n "$clusters" ] || processes+=" $(cat $p/comm 2>/dev/null)"
		[ -n "$regions" ] || for f in $p/fd/*; do [ ! -b $f ] || open+=" $(readlink $f)"; done
	done
	echo clusters: ${#clusters[@]}, heartbeats: ${#regions[@]}, mounts: $(findmnt -rno TARGET -t ocfs2 | sort), open: $open, processes: $processes
}
ticks() { local _ user nice system rest; read -r _ user nice system rest </proc/stat; ticks=$((user + nice + system)); }
open_files() { # 10,000, which stay open until the last phase of a shutdown
	systemd-run -q -p DefaultDependencies=no bash -c 'for p in {1..20}; do (for i in {1..500}; do exec {fd}</etc/fstab; done; exec sleep infinity) & done; wait' || return
	until [ $(pgrep -cxf 'sleep infinity') = 20 ]; do sleep 1; done
}
reads() { cat /sys/block/ubd[a-h]/stat | awk '{ n += $1 } END { print n }'; }
idle() {
	local before=$(reads); sleep 20
	echo $((($(reads) - before) / 20)) reads a second, $(for p in $(services); do grep ^Pss: $p/smaps_rollup; done | awk '{ n += $2 } END { print NR, "processes,", n / 1000, "MB" }')
}
`

// twin is one of the two sides.
type twin struct {
	*testing.T
	ours     bool
	a, b     *lab.Node // alpha and beta; b is nil if there is only one machine
	prelude  string
	emulated bool // see withStockKernel

	rows []twinRow
}

// twinRow is the outcome of one event.
type twinRow struct {
	event  string
	status int
	took   time.Duration
	left   string        // empty if it is not compared
	busy   time.Duration // the processor time of the guest, if it is known; the rest of took is waiting
}

func (r twinRow) String() string {
	if r.busy == 0 {
		return fmt.Sprintf("%.1f s, status %d", r.took.Seconds(), r.status)
	}
	return fmt.Sprintf("%.1f s, busy for %.1f s, status %d", r.took.Seconds(), r.busy.Seconds(), r.status)
}

// playTwins runs a script on both sides, and compares them. Each event must succeed with our package. If it succeeds
// with the C tools too, it must leave the same state. The times are only logged.
func playTwins(t *testing.T, nodes, disks int, script func(*twin), options ...func(*twin)) {
	theirs, ours := &twin{}, &twin{ours: true}
	for name, side := range map[string]*twin{"C": theirs, "ours": ours} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, option := range options {
				option(side)
			}
			side.start(t, nodes, disks)
			script(side)
		})
	}
	t.Cleanup(func() {
		for i, o := range ours.rows[:min(len(ours.rows), len(theirs.rows))] {
			c := theirs.rows[i]
			t.Logf("| %s | %v | %v |", o.event, c, o)
			if c.status == 0 && c.left != o.left {
				t.Errorf("%s leaves\n%s\nand with the C tools\n%s", o.event, o.left, c.left)
			}
		}
	})
}

// withStockKernel boots Debian's kernel in an emulator. alpha then has the C tools on both sides, which leaves the
// host's processors to beta.
func withStockKernel(w *twin) { w.emulated = true }

// start installs the packages. The machines then run without an init.
func (w *twin) start(t *testing.T, nodes, disks int) {
	options := []lab.Option{lab.Nodes(nodes), lab.Names([]string{"alpha", "beta"}[:nodes]...), lab.Memory("768M"), lab.KeepRoot("384M"),
		lab.BootLimit(patience), lab.RunLimit(patience)}
	for i := range disks {
		options = append(options, lab.Disk(fmt.Sprint("d", i), "56M"))
	}
	if w.emulated {
		options = append(options, lab.QEMU())
	}
	c := lab.Start(t, options...)
	if w.T, w.a = t, c.Node(0); nodes > 1 {
		w.b = c.Node(1)
	}
	lvm, err := filepath.EvalSymlinks(repo.Path(".cache/managers"))
	if err != nil {
		t.Fatal(err)
	}
	w.prelude = fmt.Sprintf("exec 2>&1; CLUSTER=%s NET=%s LVM=%q", rig.Name, strings.TrimSuffix(w.a.Addr(), "1"), lvm)
	for i := range disks {
		w.prelude += fmt.Sprintf(" D[%d]=%s", i, c.Disk(i))
	}
	w.prelude += twinFunctions
	inParallel(c.Nodes(), func(n *lab.Node) {
		prepare(t, n)
		if w.ours && (!w.emulated || n == w.b) {
			install(t, n, rig.Deb(t))
		} else {
			n.MustRun("systemctl", "--root=/", "enable", "o2cb", "ocfs2")
		}
		w.do(n, "mkdir -p /etc/ocfs2 /v{0..9}; two")
	})
}

// do runs a step that is not compared, and returns its output.
func (w *twin) do(n *lab.Node, script string) string {
	w.Helper()
	r := n.Run("bash", "-c", w.prelude+script)
	if r.Status != 0 {
		w.Fatalf("%s: status %d: %s", script, r.Status, r.Stdout)
	}
	return r.Stdout
}

// event runs a step that is compared, and returns its output.
func (w *twin) event(name string, n *lab.Node, script string) string {
	w.Helper()
	const mark = "\n=== "
	r := n.Run("bash", "-c", w.prelude+"ticks; ticks_before=$ticks began=${EPOCHREALTIME/./}; { "+script+"; }; status=$?\n"+
		`ticks; echo "`+mark+`$((${EPOCHREALTIME/./} - began))us $((ticks - ticks_before))0ms $(left)"; exit $status`)
	out, result, _ := strings.Cut(r.Stdout, mark)
	span, left, _ := strings.Cut(strings.TrimSpace(result), " ")
	took, err := time.ParseDuration(span)
	busy, left := cutBusy(left)
	if err != nil || w.ours && r.Status != 0 {
		w.Errorf("%s: status %d: %s", name, r.Status, r.Stdout)
	}
	w.record(twinRow{name, r.Status, took, left, busy}, out)
	return out
}

// cutBusy splits the processor time from the beginning of a script's output. It is zero if the script has failed earlier.
func cutBusy(output string) (busy time.Duration, rest string) {
	span, rest, _ := strings.Cut(output, " ")
	busy, _ = time.ParseDuration(span)
	return busy, rest
}

// timed compares a boot, which the host drives. check is a script that says whether it has succeeded.
func (w *twin) timed(name string, step func(), n *lab.Node, check string) {
	w.Helper()
	began := time.Now()
	step()
	took := time.Since(began)
	r := n.Run("bash", "-c", w.prelude+"ticks; echo -n ${ticks}0ms ''; "+check+" && left")
	if w.ours && r.Status != 0 {
		w.Errorf("%s: %s: %s%s", name, check, r.Stdout, n.Shell(systemd.explain).Stdout)
	}
	busy, left := cutBusy(r.Stdout)
	w.record(twinRow{name, r.Status, took, left, busy}, "")
}

func (w *twin) record(row twinRow, output string) {
	w.Logf("%s: %v\n%s", row.event, row, output)
	w.rows = append(w.rows, row)
}

// cut cuts the power of a machine whose own disk is synced.
func (w *twin) cut(n *lab.Node) {
	n.MustRun("sync")
	n.PowerOff()
}

func (w *twin) boot(nodes ...*lab.Node) {
	inParallel(nodes, func(n *lab.Node) { bootUp(w.T, systemd, n) })
}

// timedBoot compares a boot, after which the first node must have a number of mounts.
func (w *twin) timedBoot(name string, mounts int, nodes ...*lab.Node) {
	w.Helper()
	w.timed(name, func() { w.boot(nodes...) }, nodes[0], fmt.Sprintf("[ $(grep -c ' ocfs2 ' /proc/mounts) = %d ]", mounts))
}

func (w *twin) timedShutdown(name string, n *lab.Node) {
	began := time.Now()
	rig.ShutDown(w.T, n, patience, systemd.reboot...)
	w.record(twinRow{event: name, took: time.Since(began)}, "")
}
