// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// readBack reads what the clients have stored. It reads the files on a node, because the cache of the
// NFS client would hide a loss.
func (r *run) readBack(c *history.Case) {
	c.Stored, c.Unread = make(map[string][]string), make(map[string]string)
	r.earlier = make(map[string][]string)
	r.wait(5*time.Second, func() bool { return r.owner(r.slowest()) != nil })
	reader := cmp.Or(r.owner(r.slowest()), r.nodes[0])
	if r.store != nil {
		r.store.MustRun("blockdev", "--flushbufs", mapped)
	}
	for _, client := range c.Running(history.Ledgers...) {
		n, command := reader, fmt.Sprintf("%s stored %s %d", clientProgram, client, r.unchecked[client])
		if client == history.DB {
			n, command = r.client, clientProgram+" rows"
		}
		out, err := r.try(n, 3*time.Minute, command)
		if err != nil {
			c.Unread[client] = err.Error()
		}
		c.Stored[client] = strings.Fields(out)
		// A write is reported as lost only once.
		r.earlier[client], _ = c.Split(client)
		if kept := r.earlier[client]; len(kept) > 0 {
			// The writers of one client finish in any order.
			const overlap = 50
			last, _ := strconv.Atoi(kept[len(kept)-1])
			r.unchecked[client] = last - overlap
		}
	}
}

// fsck checks a copy of the volume, so that the cluster can go on. The copy is what a power cut of all
// machines and of the disk would leave, so its journals are replayed first.
func (r *run) fsck() string {
	image := r.copyVolume()
	defer os.Remove(image)
	var findings strings.Builder
	// Version 1.8.7 forgets -F when it has replayed the journals, and fails. The second call finishes its work.
	for i, options := range []string{"-Fy", "-Fy", "-fn"} {
		out, err := r.fsckCommand(options, image).CombinedOutput()
		before := findings.Len()
		for line := range strings.Lines(string(out)) {
			if strings.HasPrefix(line, "[") { // each problem begins with its code
				findings.WriteString(line)
			}
		}
		if err != nil && i > 0 && findings.Len() == before {
			fmt.Fprintf(&findings, "fsck.ocfs2 %s: %v\n%s", options, err, out)
		}
	}
	return findings.String()
}

func (r *run) copyVolume() string {
	disk := r.cluster.DiskFile(0)
	r.cluster.CopyAfterCut(0, disk+".copy", r.random)
	defer os.Remove(disk + ".copy")
	dd := exec.CommandContext(r.t.Context(), "dd", "if="+disk+".copy", "of="+disk+".volume", fmt.Sprint("bs=", diskOffset), "skip=1", "conv=sparse")
	if out, err := dd.CombinedOutput(); err != nil {
		r.t.Fatalf("%s: %v: %s", dd, err, out)
	}
	return disk + ".volume"
}

func (r *run) fsckCommand(args ...string) *exec.Cmd {
	fsck := lab.Host(r.t.Context(), r.t, "fsck.ocfs2", args...)
	// Without a limit fsck spends most of its time on a cache of twice the volume's size.
	cmd := exec.CommandContext(r.t.Context(), "sh", append([]string{"-c", `ulimit -v 200000 && exec "$@"`, "sh", fsck.Path}, fsck.Args[1:]...)...)
	cmd.Env, cmd.Stdin = fsck.Env, strings.NewReader("y\n") // -F asks whether the volume is unmounted
	return cmd
}

// askWhy records the cause of each time that a node went down. bootedAt has the boots before the case.
func (r *run) askWhy(c *history.Case, bootedAt map[*lab.Node]time.Time) {
	type end struct {
		At             time.Time
		Cause, Summary string
	}
	for i, n := range r.nodes {
		if r.ended[n] == 0 {
			continue
		}
		var answer struct {
			end
			Others []end
		}
		out, err := r.try(r.nodes[(i+1)%len(r.nodes)], 2*time.Minute, "o2cb_ctl why --json "+n.Name())
		if err == nil {
			err = json.Unmarshal([]byte(out), &answer)
		}
		if err != nil && r.lostJournal(n) {
			r.note("journalctl cannot read the earlier boots of %s either: %s", n.Name(), out)
			continue
		}
		if err != nil {
			r.commandFailed("why", "o2cb_ctl why %s: %v\n%s", n.Name(), err, out)
			continue
		}
		for _, e := range append(answer.Others, answer.end) {
			if e.At.After(bootedAt[n]) {
				c.Why = append(c.Why, history.Why{Node: n.Name(), Cause: e.Cause, Summary: e.Summary})
			}
		}
	}
}

// lostJournal reports whether journald has set a damaged file aside, and no message of an earlier kernel can be read.
func (r *run) lostJournal(n *lab.Node) bool {
	out, err := r.try(n, time.Minute, fmt.Sprintf("ls /var/log/journal/*/system@*.journal~ >/dev/null && journalctl -q --until=@%d _TRANSPORT=kernel 2>/dev/null | wc -l",
		r.bootedAt[n].Unix()-1))
	return err == nil && strings.TrimSpace(out) == "0"
}
