// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// This file reports the outcome of commands. A command that changes something says on standard error what has
// happened, or why it has not happened yet. Only a start or a stop that meets no obstacle is silent. The
// facts come from the daemon's report and state, so this also works with the daemon of an earlier release.
//
// A level or a drain is "stored" when the cluster has recorded the request, although no node may have acted
// on it yet. A stall is a time in which cluster locks block, for example until a silent node is declared
// dead.

// notify prints a remark that does not change the exit status. Any goroutine may call it.
func (c *call) notify(format string, args ...any) {
	c.notifyMu.Lock()
	defer c.notifyMu.Unlock()
	cli.Refuse(c.Err, Clinit, fmt.Sprintf(format, args...), 0)
}

// knowsOnlySocket reports whether --socket was given without --dir. The files in the default directory may
// then belong to another daemon, and must not be used.
func (c *call) knowsOnlySocket() bool { return c.config.Socket != "" && c.config.Dir == "" }

// readReport returns the daemon's report, or an empty one. It reads only a file if it can, so that it works while the
// daemon hangs.
func (c *call) readReport(ctx context.Context) clinit.Report {
	if c.knowsOnlySocket() {
		report, _ := c.client().Report(ctx) // the command's own request reports the error
		return report
	}
	report, err := clinit.ReadReport(c.config)
	if err != nil {
		return clinit.Report{}
	}
	return report
}

// ownerOf returns the node that owns a cluster group, or "".
func ownerOf(r clinit.Report, group string) string {
	g, _ := machine.GroupOf(&r, group)
	return g.Node
}

// groupsOn returns the cluster groups that a node owns, and that are not stopped.
func groupsOn(r clinit.Report, node string) (names []string) {
	for _, g := range r.Groups {
		if g.Node == node && g.Summary() != "stopped" {
			names = append(names, g.Name)
		}
	}
	return names
}

// thisNode returns the name of the daemon's node, which the report lists first.
func thisNode(r clinit.Report) string {
	if r.Cluster == nil || len(r.Cluster.Here) == 0 {
		return "this node"
	}
	return r.Cluster.Here[0]
}

// whyUnresponsive returns why a node carries out no commands now, with the fix, or "".
func whyUnresponsive(r clinit.Report, node string) string {
	switch {
	case r.Cluster == nil:
		return ""
	case slices.Contains(r.Cluster.Hung, node) && r.Stall != "": // the daemon of a node that has just died looks hung too
		return r.Stall
	case slices.Contains(r.Cluster.Hung, node):
		return "clinit on " + node + " is stopped or hangs; " + daemonFix(node, "restart")
	case slices.Contains(r.Cluster.Unconnected, node):
		return "node " + node + " is not there; start " + node + ", and clinit on it"
	case slices.Contains(r.Cluster.Missing, node):
		return "clinit does not run on " + node + "; " + daemonFix(node, "start")
	}
	return ""
}

// daemonFix says how to start or restart the daemon of another node, which probably has the same init system.
func daemonFix(node, action string) string {
	words, err := daemon.Command(Clinit, action)
	if err != nil || words[0] != "systemctl" { // the restart of the init script would stop the groups
		return action + " clinit there"
	}
	return "on " + node + ", type: " + strings.Join(words, " ")
}

// whyStalled returns why requests to the cluster may block, or "".
func whyStalled(r clinit.Report) string {
	if r.Stall == "" && r.Cluster != nil && r.Cluster.Stale {
		return "the lock manager does not answer; for the cause, type: clstat"
	}
	return r.Stall
}

// stallInterval is how often a command that has no answer yet looks for a stall.
const stallInterval = time.Second

// explainStall prints why the cluster blocks, if it does so before stop is called. A request then waits until a silent
// node counts as dead, which takes about a minute. stop reports whether something was printed.
func (c *call) explainStall(ctx context.Context) (stop func() bool) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	printed := false
	watcher.Go(func() {
		for !printed && patience.Sleep(ctx, stallInterval) == nil {
			if stall := whyStalled(c.readReport(ctx)); stall != "" {
				c.notify("this command waits until the cluster answers again: %s", stall)
				printed = true
			}
		}
	})
	return func() bool {
		cancel()
		watcher.Wait()
		return printed
	}
}

// previewEdit returns what a reload would change now. It is empty if that is not known.
func (c *call) previewEdit() clinit.Preview {
	text, err := textfile.Text(c.tablePath(), cltab.MaxSize)
	if err != nil || c.knowsOnlySocket() {
		return clinit.Preview{}
	}
	preview, err := clinit.PreviewTable(c.config, text)
	if err != nil {
		return clinit.Preview{}
	}
	return preview
}

func (c *call) tablePath() string {
	return cmp.Or(c.groups.report.Table, c.config.Table, cltab.DefaultPath)
}

// reloadCommand returns the command that applies an edit of the table wherever it is needed.
func (c *call) reloadCommand() string {
	if cluster := c.groups.report.Cluster; cluster != nil && len(cluster.Here)+len(cluster.Missing) > 1 {
		return "clbuild"
	}
	return Clinit
}

// reportEdit prints a remark if the daemon has loaded an edit of its table during a request, and reports
// whether it has. before is the result of previewEdit before the request.
func (c *call) reportEdit(before clinit.Preview) bool {
	if !before.Changed {
		return false
	}
	if after := c.previewEdit(); after.Changed || !after.Running {
		return false
	}
	text := "the changes in " + c.tablePath() + " were applied on this node"
	if len(before.Effects) > 0 {
		text += ": " + strings.Join(before.Effects, "; ")
	}
	if c.reloadCommand() != Clinit {
		text += ". To apply them on all nodes, type: " + c.reloadCommand()
	}
	c.notify("%s", text)
	return true
}

// reportTableErrors introduces the errors of a table that the daemon has not loaded. Without this, the errors
// would look like a refusal of the command. result is what the command has done despite the errors, or "".
func (c *call) reportTableErrors(result string) {
	if result != "" {
		c.notify("%s, despite the errors below", result)
	}
	c.notify("%s was not loaded, and the last valid table stays in use; correct it, and then type: %s",
		c.tablePath(), c.reloadCommand())
}

// whyPending returns why a group does not go to a level that has just been stored, or "".
func whyPending(r clinit.Report, group, level string) string {
	g, _ := machine.GroupOf(&r, group)
	if g.Cluster == nil || r.Cluster == nil {
		return ""
	}
	request := "the request for level " + level + " of group " + group
	if level == wordStop {
		request = "the stop of group " + group
	} else if level == cltab.ServiceLevel {
		request = "the start of group " + group
	}
	switch unresponsive := whyUnresponsive(r, g.Node); {
	case g.Cluster.Frozen && hasReached(g, level):
		return ""
	case g.Cluster.Frozen:
		return fmt.Sprintf("group %s is frozen, so this takes effect after you type: clinit thaw %[1]s", group)
	case r.Cluster.Halted && level != wordStop:
		return fmt.Sprintf("the cluster is halted, so group %s starts after you type: clform --all", group)
	case g.Node == "" && level != wordStop && isAllDrained(r):
		return request + " is stored, but each node that is present is drained; type: clinit undrain NODE"
	case unresponsive != "":
		return request + " is stored, but has no effect yet: " + unresponsive
	case whyStalled(r) != "":
		return request + " is stored, but may have to wait: " + whyStalled(r)
	}
	return ""
}

// hasReached reports whether a cluster group has completed its change to a level, on this node or on its owner.
func hasReached(g clinit.GroupReport, level string) bool {
	// There is the level and the state on the owner, if that is another node.
	if g.Cluster.There != "" {
		return g.Cluster.There == level+" "+string(clinit.Done)
	}
	return g.Level == level && g.State == clinit.Done
}

// isAllDrained reports whether each node that is present is drained, or is one of those that are about to be.
func isAllDrained(r clinit.Report, draining ...string) bool {
	if r.Cluster == nil || len(r.Cluster.Here) == 0 {
		return false
	}
	drained := slices.Concat(r.Cluster.Drained, draining)
	return !slices.ContainsFunc(r.Cluster.Here, func(node string) bool { return !slices.Contains(drained, node) })
}

// describeRestart says what a restart without --wait has done. before is the report before the request.
func describeRestart(before clinit.Report, group string) string {
	if g, _ := machine.GroupOf(&before, group); g.Cluster != nil && g.Node == "" {
		return fmt.Sprintf("no node was running group %s, so nothing has stopped; to see whether it can start, type: clstat --why %[1]s", group)
	}
	return "group " + group + " has stopped, and is starting again"
}

// describeLevel says what a group does after a request for a level. state is the result of --wait, or "".
func describeLevel(before clinit.GroupReport, group, level string, state clinit.State) string {
	switch {
	case state == clinit.Failed || state == clinit.Stuck:
		return "" // exitStatus describes that
	case state != "" && level == wordStop:
		return "group " + group + " has stopped"
	case state != "":
		return "group " + group + " has reached level " + level
	case requestedLevel(before) == level:
		return "group " + group + " was already set to level " + level
	case level == wordStop:
		return "group " + group + " is stopping"
	case level == cltab.ServiceLevel:
		return "group " + group + " is starting"
	}
	return "group " + group + " is changing to level " + level
}

// reportMoves prints a line for each cluster group whose owner has changed since a report, and returns their number.
func (c *call) reportMoves(ctx context.Context, before clinit.Report) (count int) {
	for _, g := range c.readReport(ctx).Groups {
		switch from := ownerOf(before, g.Name); {
		case g.Node == from:
			continue
		case from == "":
			c.notify("group %s is now on %s", g.Name, g.Node)
		case g.Node == "":
			c.notify("group %s has left %s, and no node has taken it yet", g.Name, from)
		default:
			c.notify("group %s has moved from %s to %s", g.Name, from, g.Node)
		}
		count++
	}
	return count
}

// How long and how often a move looks for a sign that the owner has received it.
const (
	confirmTimeout  = 10 * time.Second
	confirmInterval = 50 * time.Millisecond
)

// reportMove says whether a move that was accepted has begun. Unlike a level, a move is not stored. So a daemon that was
// killed a moment ago, and does not count as hung yet, loses it.
func (c *call) reportMove(ctx context.Context, before clinit.Report, group, to string) {
	from, destination := ownerOf(before, group), cmp.Or(to, "another node")
	isGuest := c.isGuest(group)
	g, known := machine.GroupOf(&before, group)
	isStopped := known && cmp.Or(requestedLevel(g), wordStop) == wordStop
	switch unresponsive := whyUnresponsive(before, from); {
	case from == "" && isStopped:
		c.notify("group %s is stopped, so nothing has moved; to start it, type: clinit start %[1]s", group)
	case from == "":
		c.notify("group %s goes to %s", group, destination)
	case from == to:
		c.notify("group %s is already on %s", group, to)
	case isGuest && unresponsive != "":
		c.notify("guest %s has not begun to move: %s", group, unresponsive)
	case isGuest: // other nodes see no change while a guest migrates
		c.notify("guest %s was told to move from %s to %s", group, from, destination)
	case c.awaitLeaving(ctx, group, from):
		c.notify("group %s is moving from %s to %s", group, from, destination)
	default:
		c.notify("%s has not confirmed the move of group %s; type clstat in a minute, and repeat the move if the group is still there",
			from, group)
	}
}

// isGuest reports whether a group runs a virtual machine of libvirt.
func (c *call) isGuest(group string) bool {
	return slices.ContainsFunc(c.lines(group), func(l cltab.Line) bool { return l.GuestAction() != "" })
}

// awaitLeaving waits a while for a group to stop, or to change its owner, and reports whether it has.
func (c *call) awaitLeaving(ctx context.Context, group, from string) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	for {
		report := c.readReport(ctx)
		g, known := machine.GroupOf(&report, group)
		if known && (g.Node != from || g.Summary() == "stopping") {
			return true
		}
		if patience.Sleep(ctx, confirmInterval) != nil {
			return false
		}
	}
}
