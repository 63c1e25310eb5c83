// SPDX-License-Identifier: Apache-2.0

// Package clform implements the programs that act on a whole cluster: clform starts ("forms") it, clhalt
// stops it, and clbuild copies this node's configuration to all nodes. They reach the other nodes over ssh,
// and run the same program there.
//
// clinit is the service manager of the cluster. Its table, /etc/cltab, defines groups of services. A cluster
// group runs on one node at a time, and a frozen group is not started, stopped or moved. While the cluster is
// halted, no cluster group runs.
//
// A method that returns (int, error) returns an exit status. With an error, call.execute chooses the status
// instead.
package clform

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/ssh"
)

// Names of the programs.
const (
	Clform  = "clform"
	Clhalt  = "clhalt"
	Clbuild = "clbuild"
)

// call is one call of a program.
type call struct {
	cli.Streams
	cmd    *cobra.Command
	ssh    string          // the command of --ssh
	shell  *ssh.Shell      // set by open
	logins map[int]login   // by the number of the node
	own    cluster.Node    // this node; set by the method others
	sudo   *ssh.Host       // runs commands here as root; nil for root, and if sudo is refused
	noSudo *ssh.LoginError // why sudo was refused, or nil
	force  bool
	client clinit.Client
}

// newCall returns a call of cmd, which takes flags only and runs do.
func newCall(std cli.Streams, cmd *cobra.Command, do func(context.Context) (int, error)) *call {
	c := &call{Streams: std}
	c.client.Notice = func(text string) { cli.Refuse(std.Err, cmd.Name(), text, 0) }
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return cli.BadUsage(fmt.Errorf("unexpected argument %q: %s takes flags only", args[0], cmd.Name()))
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		defer func() {
			if c.shell != nil {
				c.shell.Close()
			}
		}()
		return cli.Result(do(cmd.Context()))
	}
	cmd.Flags().StringVar(&c.ssh, "ssh", "ssh", "`COMMAND` how to reach the other nodes")
	c.cmd = cli.NewProgram(std, cmd)
	return c
}

// execute runs the program and returns its exit status.
func (c *call) execute(ctx context.Context, args []string) int {
	return cli.Execute(ctx, c.cmd, args, func(err error) int {
		if errors.Is(err, clinit.ErrNoDaemon) {
			err = daemon.NotRunning(err, "clinit", cli.PathOptions(c.cmd.Flags()))
		}
		return cli.Fail(c.cmd, err, cli.StatusRefused)
	})
}

// Programs returns the programs of this package, for shell completion and documentation.
func Programs() []*cobra.Command {
	return []*cobra.Command{newForm(cli.Streams{}).cmd, newHalt(cli.Streams{}).cmd, newBuilder(cli.Streams{}).cmd}
}

// service starts or stops a service of this machine through its init system.
func (c *call) service(ctx context.Context, name, action string) error {
	words, err := daemon.Command(name, action)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Stdout, cmd.Stderr = c.Err, c.Err
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w", action, name, err)
	}
	return nil
}

// services returns the services of a node, in the order in which they start.
func services() []string { return []string{"o2cb", "ocfs2", "clinit"} }

var errForce = errors.New("to do it anyway, add --force")

// needCluster refuses a machine that has no cluster.conf yet.
func needCluster() error {
	if _, err := os.Stat(libo2cb.DefaultConfig); errors.Is(err, os.ErrNotExist) {
		return &libo2cb.UnknownClusterError{Config: libo2cb.DefaultConfig, Missing: true}
	}
	return nil
}

// others connects to the other nodes of this machine's cluster, and returns them. It also sets c.own. The
// caller must have called open.
func (c *call) others(ctx context.Context, config build.Config) ([]cluster.Node, error) {
	nodes, err := config.Nodes()
	if err != nil {
		return nil, err
	}
	name, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	if s, _, _, err := settings.LoadMachine("/"); err == nil && s.Node != "" {
		name = s.Node
	}
	own, err := (&cluster.Cluster{Nodes: nodes}).LocalNode(name)
	if err != nil {
		return nil, err
	}
	c.own = *own
	var rest []cluster.Node
	for _, n := range nodes {
		if n.Number != own.Number {
			rest = append(rest, n)
		}
	}
	return rest, c.connect(ctx, rest)
}

// connect logs in on the other nodes, one after the other. Commands there need the rights of root.
func (c *call) connect(ctx context.Context, nodes []cluster.Node) error {
	c.logins = map[int]login{c.own.Number: {host: c.sudo}}
	for _, n := range nodes {
		host, err := c.shell.Login(ctx, n.Name, n.Address)
		if err := wrongPassword(err); err != nil {
			return err
		}
		c.logins[n.Number] = login{host, err}
	}
	return nil
}

// login is the connection to a node, or why there is none.
type login struct {
	host *ssh.Host
	err  error
}

// remote runs one of these programs on another node, or with sudo on this one.
func (c *call) remote(ctx context.Context, n cluster.Node, in []byte, command string) ([]byte, error) {
	to := c.logins[n.Number]
	if refused, is := errors.AsType[*ssh.LoginError](to.err); is {
		return nil, fmt.Errorf("%s; %s", refused.Found, refused.Fix)
	}
	if to.err != nil {
		return nil, to.err
	}
	return to.host.Run(ctx, in, command)
}

// each calls do for all nodes at the same time, prints the errors, and returns their number.
func (c *call) each(nodes []cluster.Node, do func(int, cluster.Node) error) (failed int) {
	for i, err := range ssh.Each(nodes, do) {
		if err != nil {
			failed++
			fmt.Fprintf(c.Err, "%s: %s: %v\n", c.cmd.Name(), nodes[i].Name, err)
		}
	}
	return failed
}
