// SPDX-License-Identifier: Apache-2.0

// Package provision turns machines that have this package installed into a cluster with a shared volume.
//
// [Init] looks at all machines first (package machine) and finds what is in the way (problems.go).
// It shows the plan and asks (plan.go), and changes something only then (perform.go). It records no
// progress: each step does what is missing, so the same command line completes interrupted work.
// fencing.go decides about storage fencing, watchdog.go about watchdog fencing, and witness.go about a known connection.
//
// [AddNode] and [RemoveNode] (member.go) work the same way. A new node inherits its configuration
// from a member (inherit.go, clinit.go).
//
// [Converge] (converge.go, desired.go) combines Init and AddNode for a tool such as Ansible. That tool
// carries the answers between the nodes, in place of ssh (relay.go).
//
// These operations need the same version on all nodes. They share the code that reaches the nodes and reports to the
// user. [Session] (shared.go) exports that code for package clinitadd.
//
// The package uses these words:
//   - A member is a node that is in the cluster already.
//   - The facts of a node are what it reports about itself ([machine.Facts]).
//   - A [Problem] prevents the operation. It is found before anything is changed.
//   - A [Task] does not prevent the operation. It is printed at the end, as work for the administrator.
//   - A [Step] is one line of the plan that the user sees. A [machine.Step] is a remote call to one node.
//   - The table is /etc/cltab. It defines the groups, which are the services that the daemon clinit runs.
//   - Storage fencing makes the disk refuse the writes of a dead node. Each live node has a key on the disk, and the
//     disk has a persistent reservation.
//   - The fence files, in /etc/ocfs2/fence, say how to switch off the power of each node.
package provision

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"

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
	local bool // init --local: the cluster has only this machine

	shell     *ssh.Shell                         // nil for [Converge]
	connect   func(context.Context, *node) error // logs in on a node, and sets node.ask
	remaining []Task                             // the tasks to print at the end
	result    string                             // the last line of the output; only [Session.Change] sets it

	// Only [Converge] sets these.
	outcome  *Outcome // collects the reports, which are then not printed
	ownTable string   // the table that a new node gets from the caller, and not from a member
	ownPower bool     // a new node gets the fence files from the caller, and not from a member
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
	s.shell = shell
	s.connect = func(ctx context.Context, n *node) (err error) {
		var host *ssh.Host
		// LocalNode returns no error if the node's name matches the host name. That node needs no ssh.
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

// login connects to the nodes and compares their versions. It returns the failed logins as problems. A version
// mismatch is an error, which ends the operation. login also waits for steps that an interrupted command left running.
func (s *session) login(ctx context.Context, nodes []*node) (Problems, error) {
	found, err := s.connectAll(ctx, nodes)
	if err != nil || len(found) > 0 {
		return found, err
	}
	return nil, s.refuse(settle(ctx, nodes))
}

// connectAll connects to the nodes one after the other, because ssh and sudo may prompt the user. It returns a problem
// for each node that refuses the login. Call settle before any other step.
func (s *session) connectAll(ctx context.Context, nodes []*node) (found Problems, err error) {
	for _, n := range nodes {
		err := s.connect(ctx, n)
		if refused, is := errors.AsType[*ssh.LoginError](err); is {
			found.Add(n.name, refused.Found, refused.Fix)
		} else if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// settle takes the first step on each node, and returns a problem for each that has another version.
func settle(ctx context.Context, nodes []*node) (found Problems, err error) {
	programs := make([]machine.Program, len(nodes))
	err = each(nodes, func(n *node) (err error) {
		programs[slices.Index(nodes, n)], err = call(ctx, n, machine.StepSettle, machine.Program{Version: cli.Version()})
		return err
	})
	if err != nil {
		return nil, err
	}
	for i, n := range nodes {
		if mismatch, is := errors.AsType[*cli.VersionError](cli.CheckVersion(n.name, programs[i].Version)); is {
			found.Add(n.name, mismatch.Found(), mismatch.Fix())
		}
	}
	return found, nil
}

// interview prompts for the cluster, the nodes and the disk, unless they are known already, and for the mount point.
// It returns the operands. own is the host name of this machine.
func (s *session) interview(ctx context.Context, own string, args []string) (_ []string, err error) {
	std := s.Std
	if len(args) == 0 {
		name, err := std.AskText(ctx, "Name of the cluster", "web")
		if err != nil {
			return nil, err
		}
		others, err := std.AskText(ctx, "Host names of the other machines, with spaces between them", "")
		if err != nil {
			return nil, err
		}
		short, _, _ := strings.Cut(own, ".")
		args = append([]string{name, short}, strings.Fields(strings.ReplaceAll(others, ",", " "))...)
	}
	if s.r.disk == "" {
		cmd := exec.CommandContext(ctx, "lsblk", "-p", "-o", "NAME,SIZE,TYPE,FSTYPE,MOUNTPOINT")
		cmd.Stdout, cmd.Stderr = std.Err, std.Err
		_ = cmd.Run() // it only helps to answer
		if s.r.disk, err = std.AskText(ctx, "The disk that all machines share", ""); err != nil {
			return nil, err
		}
	}
	s.r.mount, err = std.AskText(ctx, "Where to mount it", s.r.mount)
	return args, err
}
