// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/ssh"
)

// On Ubuntu, root has no keys for ssh. Only the user can reach the other nodes, and only root can change this
// one. So a program that an ordinary user has started does its work on this node through sudo, as it does on
// the others.

// open prepares the connections. If the user is not root, it sets either sudo or noSudo.
func (c *call) open(ctx context.Context) (err error) {
	if c.shell, err = ssh.Open(c.Streams, c.ssh); err != nil {
		return err
	}
	c.shell.Notice = func(host, text string) { fmt.Fprintf(c.Err, "%s: %s\n", host, text) }
	if os.Geteuid() == 0 {
		return nil
	}
	name, err := os.Hostname()
	if err != nil {
		return err
	}
	name, _, _ = strings.Cut(name, ".")
	host, err := c.shell.Here(ctx, name)
	if err := wrongPassword(err); err != nil {
		return err
	}
	if refused, is := errors.AsType[*ssh.LoginError](err); is {
		c.noSudo = refused // the user may still compare the nodes, and change the others
		return nil
	}
	c.sudo = host
	return err
}

// wrongPassword returns an error if a login has failed because of a mistyped password. The program then stops: the
// user meant all nodes, and would otherwise change only some of them.
func wrongPassword(loginErr error) error {
	if refused, is := errors.AsType[*ssh.LoginError](loginErr); is && refused.WrongPassword {
		return fmt.Errorf("nothing was changed: %w", loginErr)
	}
	return nil
}

// runWithSudo runs one of these programs on this node as root, and returns its output.
func (c *call) runWithSudo(ctx context.Context, command string) ([]byte, error) {
	out, err := c.sudo.Run(ctx, nil, command)
	if failed, is := errors.AsType[*ssh.CommandError](err); is {
		fmt.Fprintln(c.Err, failed.Message) // the message already begins with the program's name
		return out, cli.ExitStatus(cli.StatusRefused)
	}
	return out, err
}

// showWithSudo is like runWithSudo, but prints the output.
func (c *call) showWithSudo(ctx context.Context, command string) error {
	out, err := c.runWithSudo(ctx, command)
	_, _ = c.Out.Write(out)
	return err
}

// readWithSudo runs clbuild as root with an option that prints the configuration, and returns that. Root is
// needed because some of the files may be private.
func (c *call) readWithSudo(ctx context.Context, option string) (config build.Config, err error) {
	text, err := c.runWithSudo(ctx, Clbuild+" "+option)
	if err == nil {
		err = json.Unmarshal(text, &config)
	}
	return config, err
}

// connectAll logs in on this node and on the others, and returns the others.
func (c *call) connectAll(ctx context.Context) ([]cluster.Node, error) {
	if err := c.open(ctx); err != nil {
		return nil, err
	}
	if c.noSudo != nil {
		fmt.Fprintf(c.Err, "%s: warning: %v\n", c.cmd.Name(), c.noSudo)
	}
	config, err := build.Read("/")
	if errors.Is(err, os.ErrPermission) && c.sudo != nil {
		config, err = c.readWithSudo(ctx, "--print")
	}
	if err != nil {
		return nil, err
	}
	return c.others(ctx, config)
}

// refusedThroughSudo returns an error if the user has typed sudo, and each of the nodes has refused root.
func (c *call) refusedThroughSudo(nodes []cluster.Node) error {
	mayWork := func(n cluster.Node) bool {
		refused, is := errors.AsType[*ssh.LoginError](c.logins[n.Number].err)
		return !is || !refused.ThroughSudo
	}
	if len(nodes) == 0 || slices.ContainsFunc(nodes, mayWork) {
		return nil
	}
	return fmt.Errorf("nothing was changed: %w", c.logins[nodes[0].Number].err)
}
