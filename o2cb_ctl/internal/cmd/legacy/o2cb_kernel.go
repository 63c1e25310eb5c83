// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"context"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// checkStack fails if another cluster stack is selected in the kernel.
func (o *o2cb) checkStack() error {
	selected, err := stack.New(o.Root, nil).Selected()
	if err != nil {
		return err
	}
	if selected != "" && selected != stack.Label {
		return fmt.Errorf("this tool supports the '%s' stack, but the '%s' stack is in use", stack.Label, selected)
	}
	return nil
}

// configuredCluster returns the cluster name from the command line, and the loaded file. It fails
// if the file lacks that cluster, or if another stack is selected.
func (o *o2cb) configuredCluster() (string, *conf.File, error) {
	name := o.args[0]
	f, err := o.load()
	if err != nil {
		return "", nil, err
	}
	if f.Cluster(name) == nil {
		return "", nil, o.unknownCluster(name)
	}
	return name, f, o.checkStack()
}

// registerCluster makes the kernel's cluster match the file. It makes all changes or none.
func (o *o2cb) registerCluster(ctx context.Context) error {
	name, f, err := o.configuredCluster()
	if err != nil {
		return err
	}
	options := o.Options(true)
	options.File = f
	report, err := libo2cb.New(options).Register(ctx, name)
	if err == nil && len(report.Steps) > 0 {
		// This may have added a node to a running cluster, which the other nodes compare with their own.
		child.Republish(ctx, o.Manager(false))
	}
	return o.saySteps(report, err)
}

// unregisterCluster removes the kernel's cluster, whatever the file says.
func (o *o2cb) unregisterCluster(ctx context.Context) error {
	name := o.args[0]
	kernel, err := o.active(name)
	if err != nil {
		return err
	}
	return o.saySteps(unregister(ctx, o.Manager(true), kernel))
}

// saySteps prints the steps of a successful operation if -v was given. It returns err.
func (o *o2cb) saySteps(report libo2cb.Report, err error) error {
	if err == nil {
		for _, step := range report.Steps {
			o.say("%s", step)
		}
	}
	return err
}

// active returns the kernel's cluster, which must be the one called name.
func (o *o2cb) active(name string) (*cluster.Cluster, error) {
	kernel, err := o.Manager(true).Registered()
	if err != nil {
		return nil, err
	}
	if kernel == nil || kernel.Name != name {
		return nil, fmt.Errorf("cluster '%s' is not active", name)
	}
	return kernel, nil
}

// startHeartbeat makes the running regions match the file. It does nothing in local mode, where
// mount starts each volume's heartbeat.
func (o *o2cb) startHeartbeat(ctx context.Context) error {
	name, _, err := o.configuredCluster()
	if err != nil {
		return err
	}
	kernel, err := o.Manager(true).Registered()
	switch {
	case err != nil:
		return err
	case kernel == nil || kernel.Name != name || kernel.Local() == nil:
		return fmt.Errorf("cluster '%s' not registered", name)
	case kernel.Mode() != cluster.GlobalHeartbeat:
		return nil
	}
	return o.changeRegions(ctx, o.Manager(true).StartRegions, name, "started")
}

// changeRegions starts or stops regions, and prints the result.
func (o *o2cb) changeRegions(
	ctx context.Context,
	change func(context.Context, string, []string) (libo2cb.RegionsReport, error),
	name, done string,
) error {
	ctx, stop := cli.CatchSignals(ctx)
	defer stop()
	report, err := change(ctx, name, nil)
	if err != nil {
		return err
	}
	if len(report.Started) > 0 {
		_ = child.StartFence(ctx, o.Root) // status and doctor report a service that does not run
	}
	for _, region := range report.Started {
		o.say("Started heartbeat region '%s'", region)
	}
	for _, region := range report.Stopped {
		o.say("Stopped heartbeat region '%s'", region)
	}
	_, err = fmt.Fprintf(o.Std.Out, "Global heartbeat %s\n", done)
	return err
}

// stopHeartbeat stops the running regions without reading the file. It does nothing in local mode.
func (o *o2cb) stopHeartbeat(ctx context.Context) error {
	name := o.args[0]
	kernel, err := o.active(name)
	if err != nil || kernel.Mode() != cluster.GlobalHeartbeat {
		return err
	}
	return o.changeRegions(ctx, o.Manager(true).StopRegions, name, "stopped")
}

// clusterStatus prints whether the cluster is online. It loads nothing, reads no
// file and needs no privilege.
func (o *o2cb) clusterStatus(context.Context) error {
	kernel, err := o.Manager(true).Registered()
	if err == nil {
		err = o.checkStack()
	}
	if err != nil {
		fmt.Fprintln(o.Std.Out, "offline")
		return err
	}
	if kernel == nil {
		return o.printStatus("", false)
	}
	if len(o.args) > 0 && o.args[0] != kernel.Name {
		return o.printStatus(o.args[0], false)
	}
	return o.printStatus(kernel.Name, clusterStatus(kernel) == statusOnline)
}

// printStatus prints the line that scripts parse. If the cluster is offline, it returns exit status
// 1.
func (o *o2cb) printStatus(name string, online bool) error {
	word := "offline"
	if online {
		word = statusOnline
	}
	if name != "" {
		word = fmt.Sprintf("Cluster '%s' is %s", name, word)
	}
	if _, err := fmt.Fprintln(o.Std.Out, word); err != nil {
		return err
	}
	if !online {
		return cli.ExitStatus(1)
	}
	return nil
}
