// SPDX-License-Identifier: Apache-2.0

// Package inspect implements the verbs that only read: status, doctor, metrics, why, history and report. It
// has their flags and their output; packages verdict, doctor and postmortem collect the facts.
//
// The verdict is the one word, such as healthy or degraded, that sums up the state of the cluster. A group is
// a set of services of the service manager clinit, and its standbys are the nodes that could take it over.
// clnbd shares disks over the network. Peers are the other nodes, whose configuration is compared with this
// node's.
package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/failure"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// Verbs returns the verbs that show the state and the past of a cluster.
func Verbs(env *front.Env) []*cobra.Command {
	return []*cobra.Command{newStatus(env), newDoctor(env), newWhy(env),
		newHistory(env), newSupportReport(env), newLogsVerb(env), newMetrics(env)}
}

func newStatus(env *front.Env) *cobra.Command {
	var asJSON, noPeers, watch, check, details bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster: its health, nodes, volumes and groups",
		Long: `status begins with one word: healthy, degraded (it works, but needs attention),
down (a group does not run), in danger (this node may reset itself, or fencing, a
volume or a disk has failed), offline, or not known. Then it lists the problems
with their fixes, the nodes, how long a failover from the other nodes would take
now, the groups of clinit and the disks of clnbd.
--details adds heartbeats, timeouts, lock holders and mounts. status changes and
loads nothing. Only root sees which nodes are live, and all lock holders.

As root, on a node with a heartbeat, it also compares its configuration with the
other nodes. For this, the node publishes its configuration in the lock domain
o2cb-peers until it goes offline. A node that does not answer in time is shown as
unknown. --no-peers skips this.

With --check it prints one line for Nagios, Icinga and similar systems, and exits with
their statuses. Run it as root.

Exit status:
  0  a cluster is online on this node, or with --check: healthy
  1  failure, or with --check: degraded
  2  with --check: down, in danger, or offline
  3  no cluster is online, or with --check: not known, or a wrong command line`,
		Example: `  o2cb_ctl status
  sudo o2cb_ctl status --check
  o2cb_ctl status --json | jq '.verdict, .problems[].found'`,
		Args: cobra.NoArgs,
		// A wrong command line with --check exits with 3, UNKNOWN. Nagios would read 1 as a WARNING.
		Annotations: map[string]string{failure.UsageStatus: "3", failure.UsageFlag: "--check"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if check {
				return checkStatus(cmd.Context(), env)
			}
			var online bool
			err := env.Std.PrintOrWatch(cmd.Context(), watch, asJSON, func(w io.Writer) error {
				c, err := verdict.Take(cmd.Context(), verdict.Options{
					System:  env.Options(false),
					Peers:   !noPeers,
					Details: details || asJSON,
				})
				if err != nil {
					return err
				}
				online = c.Online
				return cli.Show(w, asJSON, c, func(w io.Writer, c verdict.Cluster) error {
					return printStatus(w, c, details)
				})
			})
			if err == nil && !online {
				return cli.ExitStatus(StatusOffline)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&details, "details", false, "print all problems, heartbeats, timeouts, lock holders and mounts")
	cmd.Flags().BoolVar(&watch, "watch", false, "print again whenever something has changed")
	cmd.Flags().BoolVar(&noPeers, "no-peers", false, "do not ask the other nodes for their configuration")
	cmd.Flags().BoolVar(&check, "check", false, "print one line for Nagios, and exit with its statuses")
	cmd.MarkFlagsMutuallyExclusive("check", "json")
	cmd.MarkFlagsMutuallyExclusive("check", "watch")
	cmd.MarkFlagsMutuallyExclusive("check", "details")
	return cmd
}

// StatusOffline is the LSB's status of a service that is not running.
const StatusOffline = 3

// maxProblems is how many problems fit on a screen with their fixes.
const maxProblems = 8

// printStatus prints the verdict, the problems and the tables.
func printStatus(out io.Writer, c verdict.Cluster, details bool) error {
	cli.Printf(out, "%s\n", string(c.Verdict))
	for i, p := range c.Problems {
		// Shorten a long list, unless that would hide only one problem.
		if more := len(c.Problems) - i; i == maxProblems && more > 1 && !details {
			cli.Printf(out, "  and %d more: o2cb_ctl status --details\n", more)
			break
		}
		cli.Printf(out, "  %s\n", p.Found)
		if p.Fix != "" {
			cli.Printf(out, "  fix: %s\n", p.Fix)
		}
	}
	if c.Cluster != nil {
		for _, r := range c.Cluster.Regions {
			if r.Kept != "" {
				cli.Printf(out, "  note: %s; see HEARTBEAT in o2cb(7)\n", r.Kept)
			}
		}
	}
	w := cli.NewTabWriter(out)
	printNodeTable(w, c.Nodes)
	printFailovers(w, c.Nodes)
	printGroupTable(w, c.Groups)
	if r := c.Clnbd; r != nil && len(r.Disks)+len(r.Servers) > 0 {
		cli.Printf(w, "\nCLNBD\tSTATE\tDISK\tCONNECTION\n")
		for _, d := range r.Disks {
			cli.Printf(w, "%s\t%s\t%s\t%s\n", d.ID, string(d.State), d.Device, cli.Dash(d.Route))
		}
		for _, s := range r.Servers {
			cli.Printf(w, "%s\t%s\t%s\tserver on port %d\n", s.ID, string(s.State), s.Resource, s.Port)
		}
	}
	if err := w.Flush(); err != nil || !details {
		return err
	}
	cli.Printf(out, "\n")
	return printDetails(out, c.Status)
}

func printNodeTable(w io.Writer, nodes []verdict.Node) {
	if len(nodes) > 0 {
		cli.Printf(w, "\nNODE\tSTATE\tVOLUMES\tFENCING\n")
	}
	for _, n := range nodes {
		volumes := cmp.Or(verdict.ShortList(n.Volumes), "none")
		if n.Volumes == nil { // unknown, unlike an empty list
			volumes = "?"
		}
		cli.Printf(w, "%s\t%s\t%s\t%s\n", n.Name, n, volumes, cmp.Or(strings.Join(n.Fencing, ", "), "self"))
	}
}

// printFailovers prints how long a failover from each node would take. Nodes with the same estimate share a
// line.
func printFailovers(w io.Writer, nodes []verdict.Node) {
	var estimates []string
	names := map[string][]string{}
	for _, n := range nodes {
		var ways []string
		for _, f := range n.Failover {
			ways = append(ways, f.String())
		}
		estimate := strings.Join(ways, " or ")
		if estimate != "" && names[estimate] == nil {
			estimates = append(estimates, estimate)
		}
		names[estimate] = append(names[estimate], n.Name)
	}
	if len(estimates) > 0 {
		cli.Printf(w, "\n")
	}
	for _, estimate := range estimates {
		cli.Printf(w, "A failover from %s takes about %s\n", verdict.ShortList(names[estimate]), estimate)
	}
}

func printGroupTable(w io.Writer, groups []verdict.Group) {
	if len(groups) > 0 {
		cli.Printf(w, "\nGROUP\tSTATE\tON\tSTANDBY\tADDRESS\n")
	}
	for _, g := range groups {
		node, standby := g.Node, verdict.ShortList(g.Standby)
		if g.Local {
			node = "this node"
		}
		if g.NeedsStandby() {
			standby = cmp.Or(standby, "none")
		}
		cli.Printf(w, "%s\t%s\t%s\t%s\t%s\n",
			g.Name, g.State, cli.Dash(node), cli.Dash(standby), cli.Dash(strings.Join(g.Addresses, ", ")))
	}
}

// nagiosStates are the states of Nagios and Icinga, with their exit statuses.
var nagiosStates = map[verdict.Word]struct {
	name   string
	status int
}{
	verdict.Healthy: {"OK", 0}, verdict.Degraded: {"WARNING", 1}, verdict.NotKnown: {"UNKNOWN", 3},
	verdict.Down: {"CRITICAL", 2}, verdict.InDanger: {"CRITICAL", 2}, verdict.Offline: {"CRITICAL", 2},
}

// checkStatus prints one line for a monitoring system, and returns the exit status that it expects.
func checkStatus(ctx context.Context, env *front.Env) error {
	c, err := verdict.Take(ctx, verdict.Options{System: env.Options(false), Recheck: true})
	var text string
	switch {
	case err != nil:
		c.Verdict, text = verdict.NotKnown, err.Error()
	case len(c.Problems) > 0:
		text = c.Problems[0].Found
		if c.Problems[0].Fix != "" {
			text += "; fix: " + c.Problems[0].Fix
		}
		if more := len(c.Problems) - 1; more > 0 {
			text += fmt.Sprintf(" (and %d more: o2cb_ctl status)", more)
		}
	default:
		text = fmt.Sprintf("cluster %s is online", c.Cluster.Name)
	}
	service := nagiosStates[c.Urgency()]
	if _, err := fmt.Fprintf(env.Std.Out, "%s: %s\n", service.name, cli.Visible(text)); err != nil {
		return err
	}
	if service.status == 0 {
		return nil
	}
	return cli.ExitStatus(service.status)
}
