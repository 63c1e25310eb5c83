// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// halter is one call of clhalt.
type halter struct {
	*call
	all, onlyGroups bool
}

func newHalt(std cli.Streams) *halter {
	h := &halter{}
	h.call = newCall(std, &cobra.Command{
		Use:  Clhalt,
		Long: "clhalt moves the groups off this node, and takes it out of its cluster.",
		Annotations: map[string]string{
			cli.Forms: "clhalt  leave the cluster",
			cli.Statuses: `
0  done
1  refused, a service has not stopped, or a node was not reached
2  wrong command line`,
		},
	}, h.run)
	h.cmd.Flags().BoolVar(&h.force, "force", false, "continue even if no other node can take this node's groups")
	h.cmd.Flags().BoolVar(&h.all, "all", false, "stop the whole cluster, over ssh; no group runs until clform")
	// For a call through sudo:
	h.cmd.Flags().BoolVar(&h.onlyGroups, "only-groups", false, "")
	_ = h.cmd.Flags().MarkHidden("only-groups")
	return h
}

// Halt is the program clhalt. It returns the exit status.
func Halt(ctx context.Context, args []string, std cli.Streams) int {
	return newHalt(std).execute(ctx, args)
}

func (h *halter) run(ctx context.Context) (int, error) {
	if h.onlyGroups {
		return cli.StatusDone, h.haltCluster(ctx)
	}
	if h.all {
		return h.haltAll(ctx)
	}
	return cli.StatusDone, h.halt(ctx)
}

// halt takes this node out of its cluster.
func (c *call) halt(ctx context.Context) error {
	r, err := c.client.Report(ctx)
	switch {
	case errors.Is(err, clinit.ErrNoDaemon):
		// Without clinit there are no groups to check, and r is empty.
	case err != nil:
		return err
	case !c.force && r.Cluster != nil && len(r.Cluster.Here) == 1:
		if run := running(r); len(run) > 0 {
			return fmt.Errorf("this is the last node in the cluster, so these groups would stop: %s; %w",
				strings.Join(run, ", "), errForce)
		}
	}
	if err := c.warnOfOutage(ctx, r); err != nil {
		return err
	}
	if err := c.stopFrozen(ctx, r); err != nil {
		return err
	}
	for _, name := range slices.Backward(services()) {
		if err := c.service(ctx, name, "stop"); err != nil {
			return err
		}
		if name == "clinit" && c.clinitAnswers(ctx) {
			return errors.New("the service clinit has stopped, but a clinit still runs; to see its groups: clstat")
		}
	}
	st, err := libo2cb.New(libo2cb.Options{}).Status(ctx)
	if err == nil {
		err = checkLeft(st)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Out, "this node has left the cluster")
	return err
}

// warnOfOutage names the groups that no other node will take. At a terminal it asks whether to stop them.
func (c *call) warnOfOutage(ctx context.Context, r clinit.Report) error {
	names := clinit.Kept(c.client.Config) // frozen groups that run without their daemon
	for _, g := range r.Groups {
		if runsHere(g) && len(g.Cluster.Standby) == 0 {
			names = append(names, g.Name)
		}
	}
	if names == nil || c.force {
		return nil
	}
	fmt.Fprintf(c.Err, "warning: these groups are frozen, or no other node is ready for them: %s\n",
		strings.Join(names, ", "))
	if !c.CanAsk() {
		return nil
	}
	return c.Ask(ctx, "Stop them?", errForce)
}

// stopFrozen stops clinit if it has frozen groups, which a stop of the service would leave running.
func (c *call) stopFrozen(ctx context.Context, r clinit.Report) error {
	isFrozen := func(g clinit.GroupReport) bool { return g.Frozen }
	if !slices.ContainsFunc(r.Groups, isFrozen) && len(clinit.Kept(c.client.Config)) == 0 {
		return nil
	}
	if err := c.client.Shutdown(ctx); err != nil {
		return err
	}
	return c.client.Stopped(ctx)
}

// clinitAnswers reports whether a daemon still runs. An init script may return just before it has ended.
func (c *call) clinitAnswers(ctx context.Context) bool {
	for deadline := time.Now().Add(5 * time.Second); ; {
		if _, err := c.client.Report(ctx); err != nil {
			return false
		}
		if time.Now().After(deadline) || patience.Sleep(ctx, 200*time.Millisecond) != nil {
			return true
		}
	}
}

// checkLeft returns an error if this node is still in its cluster. systemctl stop reports no error when a unit fails to stop.
func checkLeft(st libo2cb.Status) error {
	if !st.Online {
		return nil
	}
	var users []string
	for _, m := range st.Mounts {
		users = append(users, m.Target+" is mounted")
	}
	for _, d := range st.Domains {
		users = append(users, "the lock domain "+d.Name+" is open")
	}
	if len(users) == 0 {
		return errors.New("the services have stopped, but this node is still in the cluster; to leave it: o2cb_ctl offline")
	}
	return fmt.Errorf("this node has not left, because programs still use the cluster: %s. To see which: o2cb_ctl status --details. To stop them and leave: o2cb_ctl offline --force",
		strings.Join(users, ", "))
}

// running returns the names of the cluster groups that run on any node.
func running(r clinit.Report) []string {
	var names []string
	for _, g := range r.Groups {
		// A daemon that has just restarted runs its groups before it has their leases again.
		if g.Cluster != nil && (g.Cluster.Node != "" || runsHere(g)) {
			names = append(names, g.Name)
		}
	}
	return names
}

// haltAll stops the cluster groups everywhere, then takes the other nodes out of the cluster, and finally
// this one. The groups stop first, so that they do not move to the nodes that remain.
func (c *call) haltAll(ctx context.Context) (int, error) {
	nodes, err := c.connectAll(ctx)
	if err != nil {
		return 0, err
	}
	// Give up if the user typed sudo and all other nodes refuse root. Otherwise this node would leave alone, and
	// the same command without sudo would find no daemon here.
	if err := c.refusedThroughSudo(nodes); err != nil {
		return 0, err
	}
	if c.sudo != nil {
		err = c.showWithSudo(ctx, fmt.Sprintf("%s --only-groups --force=%t", Clhalt, c.force))
	} else {
		err = c.haltCluster(ctx)
	}
	if err != nil {
		return 0, err
	}
	failed := c.each(nodes, func(_ int, n cluster.Node) error {
		_, err := c.remote(ctx, n, nil, Clhalt+" --force")
		return err
	})
	c.force = true // the groups have stopped, so there is nothing to confirm
	if c.sudo != nil {
		err = c.showWithSudo(ctx, Clhalt+" --force")
	} else {
		err = c.halt(ctx)
	}
	if err != nil {
		return 0, err
	}
	if failed > 0 {
		return cli.StatusRefused, nil
	}
	return cli.StatusDone, nil
}

// haltCluster makes sure that no cluster group runs on any node. Without --force it refuses to stop one.
func (c *call) haltCluster(ctx context.Context) error {
	r, err := c.client.Report(ctx)
	if err != nil {
		return err
	}
	if run := running(r); len(run) > 0 && !c.force {
		return fmt.Errorf("these groups are still running: %s; %w", strings.Join(run, ", "), errForce)
	}
	if r.Cluster == nil {
		return nil
	}
	return c.haltGroups(ctx, r)
}

// haltGroups stops all groups of the cluster. Frozen groups are thawed for that, and frozen again.
func (c *call) haltGroups(ctx context.Context, r clinit.Report) error {
	frozen := slices.DeleteFunc(r.Groups, func(g clinit.GroupReport) bool {
		return g.Cluster == nil || !g.Cluster.Frozen || g.Node == ""
	})
	err := c.client.Halt(ctx)
	for _, g := range frozen {
		if err == nil {
			err = c.client.Thaw(ctx, g.Name)
		}
	}
	if err == nil {
		err = c.awaitGroupsStopped(ctx)
	}
	for _, g := range frozen {
		err = cmp.Or(err, c.client.Freeze(context.WithoutCancel(ctx), g.Name))
	}
	return err
}

// awaitGroupsStopped waits until no cluster group runs on any node. It prints a reminder every minute.
func (c *call) awaitGroupsStopped(ctx context.Context) error {
	const pause, remind = 200 * time.Millisecond, time.Minute
	for lastReminder := time.Now(); ; {
		r, err := c.client.Poll(ctx)
		if err != nil {
			return err
		}
		run := running(r)
		if len(run) == 0 {
			return nil
		}
		if time.Since(lastReminder) > remind {
			lastReminder = time.Now()
			fmt.Fprintf(c.Err, "waiting for these groups to stop: %s; to see why, type: clstat\n", strings.Join(run, ", "))
		}
		if err := patience.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// runsHere reports whether a cluster group runs on this node.
func runsHere(g clinit.GroupReport) bool {
	return g.Cluster != nil && g.State != clinit.Configured && g.Summary() == "running"
}
