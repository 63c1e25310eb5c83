// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"errors"
	"os"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/ssh"
)

// StepVerb is the hidden verb of o2cb_ctl that does one step on a node.
const StepVerb = "init-step"

// Options are the options of all operations.
type Options struct {
	Std    cli.Streams
	SSH    string // the command that reaches the other nodes
	DryRun bool   // print the plan, and change nothing
	Yes    bool   // do not ask, except before erasing a disk
	JSON   bool   // print a [Report] instead of text
}

// session is the state of one operation.
type session struct {
	Options
	r     request
	local bool

	connect   func(context.Context, *node) error // sets the node's ask
	remaining []Task
	result    string // the last line of the output, if the plan cannot know it

	// Only [Converge] sets these.
	outcome  *Outcome // collects the reports, which are then not printed
	ownTable string   // the table that a new node gets from the caller, and not from a member
	ownPower bool     // the same holds for the fence files
}

// withShell calls do with a session that reaches the other nodes over ssh.
func (s *session) withShell(do func() error) error {
	own, err := os.Hostname()
	if err != nil {
		return err
	}
	shell, err := ssh.Open(s.Std, s.SSH)
	if err != nil {
		return err
	}
	defer shell.Close()
	s.connect = func(ctx context.Context, n *node) (err error) {
		var host *ssh.Host
		if _, other := (&cluster.Cluster{Nodes: []cluster.Node{{Name: n.name}}}).LocalNode(own); other == nil {
			host, err = shell.Here(ctx, n.name)
		} else {
			host, err = shell.Login(ctx, n.name, n.address)
		}
		n.ask = func(ctx context.Context, step string, question []byte) ([]byte, error) {
			return host.Run(ctx, question, host.Program()+" "+StepVerb+" "+step)
		}
		return err
	}
	return do()
}

// login opens the connections, one after the other: ssh and sudo may ask for something. Then it waits for
// the steps of an interrupted command.
func (s *session) login(ctx context.Context, nodes []*node) (found problems, err error) {
	for _, n := range nodes {
		err := s.connect(ctx, n)
		if refused, is := errors.AsType[*ssh.LoginError](err); is {
			found.add(n.name, refused.What, refused.Fix)
		} else if err != nil {
			return nil, err
		}
	}
	if len(found) > 0 {
		return found, nil
	}
	return nil, do(ctx, nodes, machine.StepSettle, struct{}{})
}
