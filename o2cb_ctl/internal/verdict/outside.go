// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"cmp"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/sys/ping"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// A node whose clinit is stopped, or has not joined the cluster, does not know where the groups run. It is outside.
// This file estimates from stored commands and from pings whether the groups are down. A node is stranded if it lacks
// a volume, sees no other node, and is not merely booting or shutting down.

// outside is what a node knows of the cluster groups while its clinit is not in the cluster.
type outside struct {
	halted    bool     // by clhalt --all
	wanted    []string // the groups that should run, by the commands that this node has stored
	answering []string // those of them whose address answers a ping, so that some node runs them
	pinged    bool     // some of them have an address
}

// readOutside fills f.outside, unless clinit knows the state of all groups.
func (f *facts) readOutside(root string) {
	if r := f.clinit.report; r != nil && !slices.ContainsFunc(r.Groups, isUnread) {
		return
	}
	config := clinit.Config{Dir: filepath.Join(root, clinit.DefaultDir)}
	f.outside.halted = config.StoredHalt()
	table := f.table // readClinit has parsed it if the daemon is stopped
	if table == nil {
		table, _, _ = cltab.Load(filepath.Join(root, cltab.DefaultPath)) // only root can read a private table
	}
	if table == nil || f.outside.halted {
		return
	}
	for _, name := range table.Cluster {
		level, err := config.StoredLevel(name)
		if err == nil && group.Serves(table.Group(name), cmp.Or(level, table.Boot[name])) {
			f.outside.wanted = append(f.outside.wanted, name)
		}
	}
	if root == "/" && f.isAloneWithoutVolume() {
		f.outside.answering, f.outside.pinged = pingGroups(table, f.outside.wanted)
	}
}

// pingGroups pings the addresses of the named groups, and returns the groups that answer. pinged is false if no ping
// was sent. If pings cannot be sent, all groups count as answering.
func pingGroups(table *cltab.Table, names []string) (answering []string, pinged bool) {
	groups := map[netip.Addr]string{}
	for _, l := range table.Lines {
		prefix, _ := l.Address()
		text, _, _ := strings.Cut(prefix, "/")
		if address, err := netip.ParseAddr(text); err == nil && slices.Contains(names, l.Group) {
			groups[address] = l.Group
		}
	}
	if len(groups) == 0 {
		return nil, false
	}
	var mu sync.Mutex
	err := ping.Send(slices.Collect(maps.Keys(groups)), time.Now().Add(queryTimeout), func(a netip.Addr) {
		mu.Lock()
		defer mu.Unlock()
		answering = append(answering, groups[a])
	})
	if err != nil { // only root can ping, and a check that was not made proves no outage
		return names, false
	}
	return answering, true
}

// hasHeartbeat reports whether this node has a heartbeat region.
func (f facts) hasHeartbeat() bool {
	return f.status.Cluster != nil && len(f.status.Cluster.Regions) > 0
}

func isNotMounted(v libo2cb.VolumeStatus) bool { return v.State == libo2cb.VolumeNotMounted }

// isAloneWithoutVolume reports whether this node is online, lacks a volume, and is connected to no other node.
func (f facts) isAloneWithoutVolume() bool {
	isConnectedPeer := func(n libo2cb.NodeStatus) bool { return !n.Local && !isUnconnectedPeer(n) }
	if !f.status.Online || slices.ContainsFunc(f.status.Cluster.Nodes, isConnectedPeer) {
		return false
	}
	return !f.hasHeartbeat() || slices.ContainsFunc(f.status.Volumes, isNotMounted)
}

// isStranded is isAloneWithoutVolume, unless that is a step of an ordinary boot, mount or shutdown.
func (f facts) isStranded() bool {
	isMounting := slices.ContainsFunc(f.status.Volumes, func(v libo2cb.VolumeStatus) bool { return v.Mounting })
	isWaiting := slices.ContainsFunc(f.status.Volumes, func(v libo2cb.VolumeStatus) bool { return v.WaitReason != "" })
	switch {
	case !f.isAloneWithoutVolume(), f.machine == shuttingDown:
		return false
	case len(f.status.Fencing.Awaited) > 0: // a node has crashed
		return true
	case f.justBooted:
		return false
	case isMounting: // the network is up, so a ping shows whether another node has the groups
		return f.outside.pinged
	}
	return isWaiting || f.machine != booting
}

// stateFromOutside returns the state of a group about which this node's clinit knows nothing.
func (f facts) stateFromOutside(name string) string {
	// A group without an address probably runs where those with one do.
	if f.isStranded() && slices.Contains(f.outside.wanted, name) && len(f.outside.answering) == 0 {
		return string(Down)
	}
	return unknown
}

// strandedProblems reports the groups that stateFromOutside has found to be down.
func (f facts) strandedProblems(groups []Group) []Problem {
	var names []string
	for _, g := range groups {
		if g.State == string(Down) && f.stateFromOutside(g.Name) == g.State {
			names = append(names, g.Name)
		}
	}
	if names == nil {
		return nil
	}
	p := ownProblem(doctor.Result{
		Check: groupsCheck,
		State: doctor.Warning,
		Code:  problemcode.GroupNowhere,
		Found: "no node is known to run " + ShortList(names) + ": this one lacks its volume, and sees no other node",
	})
	p.Groups, p.outage = names, true
	return []Problem{p}
}
