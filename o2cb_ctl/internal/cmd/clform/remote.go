// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/ssh"
)

// needCluster refuses a machine that has no cluster.conf yet.
func needCluster() error {
	if _, err := os.Stat(libo2cb.DefaultConfig); errors.Is(err, os.ErrNotExist) {
		return &libo2cb.UnknownClusterError{Config: libo2cb.DefaultConfig, Missing: true}
	}
	return nil
}

// others returns the other nodes of the cluster of this machine, and connects to them.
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
	shell, err := ssh.Open(c.Streams, c.ssh)
	if err != nil {
		return err
	}
	shell.Notice = func(host, text string) { fmt.Fprintf(c.Err, "%s: %s\n", host, text) }
	c.shell, c.logins = shell, map[int]login{}
	for _, n := range nodes {
		host, err := shell.Login(ctx, n.Name, n.Address)
		c.logins[n.Number] = login{host, err}
	}
	return nil
}

// login is the connection to a node, or why there is none.
type login struct {
	host *ssh.Host
	err  error
}

// remote runs one of these programs on another node.
func (c *call) remote(ctx context.Context, n cluster.Node, in []byte, command string) ([]byte, error) {
	to := c.logins[n.Number]
	if refused, is := errors.AsType[*ssh.LoginError](to.err); is {
		return nil, fmt.Errorf("%s; %s", refused.What, refused.Fix)
	}
	if to.err != nil {
		return nil, to.err
	}
	return to.host.Run(ctx, in, command)
}

// each does something for all nodes at the same time, and prints what failed. It returns for how
// many it did.
func (c *call) each(nodes []cluster.Node, do func(int, cluster.Node) error) (failed int) {
	var wait sync.WaitGroup
	wrong := make([]error, len(nodes))
	for i, n := range nodes {
		wait.Go(func() { wrong[i] = do(i, n) })
	}
	wait.Wait()
	for i, err := range wrong {
		if err != nil {
			failed++
			fmt.Fprintf(c.Err, "%s: %s: %v\n", c.cmd.Name(), nodes[i].Name, err)
		}
	}
	return failed
}
