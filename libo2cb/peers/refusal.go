// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/klog"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Refusal describes why one node's kernel rejects another node. The kernel compares the timeouts
// when nodes connect. When they join a lock domain, it compares the node lists and, in global mode,
// the regions. It reports a mismatch only in its log.
type Refusal struct {
	Node        int
	Setting     string // the setting that differs; empty if the nodes cannot connect for another reason
	Own, Theirs string // the values, if the kernel logs them
	Text        string // the kernel's message, or an explanation if it logged only a number
	// At is the time of the message, measured from boot.
	At time.Duration
	// Connected is false for a node that is not even allowed to connect. While that node is alive,
	// no node can join a domain.
	Connected bool
}

// LogLine is a line of the kernel log.
type LogLine = klog.Line

// Refusals finds the refusals between this node and others in the kernel log, which must be ordered
// oldest first. It omits nodes that were admitted later. The result has one entry for each node and
// setting, sorted by node.
//
// See o2net_check_handshake and o2net_connect_expired in fs/ocfs2/cluster/tcp.c; o2hb_check_slot in
// fs/ocfs2/cluster/heartbeat.c; dlm_match_nodes, dlm_match_regions,
// dlm_send_nodeinfo and dlm_send_regions in fs/ocfs2/dlm/dlmdomain.c.
//
// A line counts only if it matches the kernel's message completely, from its beginning, because any
// program can make the kernel log arbitrary text after a prefix.
func Refusals(log []LogLine) []Refusal {
	var found []Refusal
	p := compile()
	drop := func(unwanted func(Refusal) bool) { found = slices.DeleteFunc(found, unwanted) }
	for _, line := range log {
		if len(line.Text) > maxLine {
			continue
		}
		// A connection cancels the node's earlier refusals to connect. A join
		// cancels the refusals to join. A new refusal replaces an older one for
		// the same node and setting.
		if node, ok := numberIn(p.connected, line.Text); ok {
			drop(func(r Refusal) bool { return r.Node == node && !r.Connected })
		} else if node, ok := numberIn(p.admitted, line.Text); ok {
			drop(func(r Refusal) bool { return r.Node == node && r.Connected })
		} else if strings.HasPrefix(line.Text, "o2dlm: Joining domain ") { // this node was admitted
			drop(func(r Refusal) bool { return r.Connected })
		} else if r, ok := p.refusal(line.Text); ok {
			r.At = line.At
			drop(func(old Refusal) bool { return old.Node == r.Node && old.Setting == r.Setting })
			found = append(found, r)
		}
	}
	slices.SortStableFunc(found, func(a, b Refusal) int { return cmp.Compare(a.Node, b.Node) })
	return found
}

// maxLine limits the length of a kernel message, including its escapes. See PRINTK_MESSAGE_MAX in
// kernel/printk/internal.h.
const maxLine = 8192

// mlogPrefix matches the "(program,pid,cpu):" that mlog puts before a message (see
// fs/ocfs2/cluster/masklog.h). A program's name has at most 15 bytes. Unprintable ones appear as "\x1b".
const mlogPrefix = `^\((?:[^\\]|\\x[0-9a-f]{2}){0,15}?,\d+,\d+\):`

// patterns match the kernel's messages about admitted and refused nodes.
type patterns struct {
	connected, admitted, handshake, deadCount, unreachable, joiner, mismatch *regexp.Regexp
}

// compile compiles the patterns on first use, because most commands never need them.
var compile = sync.OnceValue(func() patterns {
	return patterns{
		connected: regexp.MustCompile(`^o2net: (?:Connected to|Accepted connection from) node \S+ \(num (\d+)\) at `),
		admitted:  regexp.MustCompile(`^o2dlm: Node (\d+) joins domain `),
		handshake: regexp.MustCompile(`^o2net: (node \S+ \(num (\d+)\) at \S+ uses a (network idle timeout|keepalive delay|heartbeat timeout) of (\d+) ms, but we use (\d+) ms locally.*)`),
		deadCount: regexp.MustCompile(mlogPrefix +
			`o2hb_check_slot:\d+ ERROR: (Node (\d+) on device \S+ has a dead count of (\d+) ms, but our count is (\d+) ms.*)`),
		unreachable: regexp.MustCompile(`^o2net: (No connection established with node (\d+) after .*)`),
		joiner: regexp.MustCompile(mlogPrefix +
			`dlm_match_(?:nodes|regions):\d+ ERROR: Domain \S+: ((?:(Node|Region) .* registered in .*?|Local node \d+ has global heartbeat enabled but )?[jJ]oining node (\d+).*)`),
		mismatch: regexp.MustCompile(mlogPrefix + `dlm_send_(?:nodeinfo|regions):\d+ ERROR: (node|Region) mismatch -22, node (\d+)`), // -22 is EINVAL
	}
})

// refusal parses a line, and reports whether it describes a refusal.
func (p patterns) refusal(line string) (Refusal, bool) {
	if m := p.handshake.FindStringSubmatch(line); m != nil {
		// Groups: 1 the message, 2 the node, 3 the setting, 4 its value there,
		// 5 its value here.
		r := Refusal{Node: number(m[2]), Text: m[1], Theirs: m[4], Own: m[5]}
		switch m[3] {
		case "network idle timeout":
			r.Setting = string(cluster.IdleTimeout)
		case "keepalive delay":
			r.Setting = string(cluster.KeepaliveDelay)
		default: // the heartbeat timeout is (threshold - 1) intervals
			r.Setting = string(cluster.DeadThreshold)
			r.Own = strconv.Itoa(number(m[5])/beatMS + 1)
			r.Theirs = strconv.Itoa(number(m[4])/beatMS + 1)
		}
		return r, true
	}
	if m := p.deadCount.FindStringSubmatch(line); m != nil { // from the node's heartbeat block
		// Groups: 1 the message, 2 the node, 3 the milliseconds there, 4 the
		// milliseconds here.
		return Refusal{Node: number(m[2]), Setting: string(cluster.DeadThreshold), Text: m[1],
			Own: strconv.Itoa(number(m[4]) / beatMS), Theirs: strconv.Itoa(number(m[3]) / beatMS)}, true
	}
	if m := p.unreachable.FindStringSubmatch(line); m != nil { // alive on the disk, not on the network
		return Refusal{Node: number(m[2]), Text: m[1]}, true
	}
	if m := p.joiner.FindStringSubmatch(line); m != nil { // another node wants to join a domain
		// Groups: 1 the message, 2 "Node", "Region" or nothing, 3 the joining
		// node.
		r := Refusal{Node: number(m[3]), Text: m[1], Connected: true}
		switch {
		case m[2] == "Node":
			r.Setting = SettingNodes
		case m[2] == "Region", strings.Contains(m[1], " has invalid number of heartbeat regions"):
			r.Setting = SettingRegions
		case strings.Contains(m[1], " has global heartbeat enabled but "):
			r.Setting = SettingMode
		}
		return r, r.Setting != ""
	}
	if m := p.mismatch.FindStringSubmatch(line); m != nil { // another node did not let this one join
		// Groups: 1 "node" or "Region", 2 the node that refused.
		if m[1] == "node" {
			return Refusal{
				Node:      number(m[2]),
				Setting:   SettingNodes,
				Connected: true,
				Text:      "it did not let this node join: it has a different list of nodes",
			}, true
		}
		return Refusal{
			Node:      number(m[2]),
			Setting:   SettingRegions,
			Connected: true,
			Text:      "it did not let this node join: it has different heartbeat regions or a different heartbeat mode",
		}, true
	}
	return Refusal{}, false
}

// beatMS is the time between two heartbeats. See O2HB_REGION_TIMEOUT_MS in fs/ocfs2/cluster/heartbeat.h.
const beatMS = 2000

// numberIn returns the node number in a line, if the line matches the pattern.
func numberIn(pattern *regexp.Regexp, line string) (int, bool) {
	m := pattern.FindStringSubmatch(line)
	if m == nil {
		return 0, false
	}
	return number(m[1]), true
}

// number parses decimal digits. On overflow it returns -1, which is not a valid node number.
func number(digits string) int {
	n, err := strconv.Atoi(digits)
	if err != nil {
		return -1
	}
	return n
}
