// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// Session lets another package run one operation on the nodes of a running cluster. The operation logs in, looks at the
// nodes with [Call], and ends with [Session.Refuse] or [Session.Change].
//
// Each node that a caller names must be one of [Session.Nodes].
type Session struct {
	session *session
	nodes   []*node
	own     string
}

// WithSession calls do with a session that reaches the nodes over ssh. manager controls the cluster of this machine.
func WithSession(ctx context.Context, o Options, manager *libo2cb.Manager, do func(*Session) error) error {
	s := &session{Options: o}
	// The shell comes first, because a user needs sudo to read a private configuration.
	return s.withShell(func() error {
		m, err := s.members(ctx, manager)
		if err != nil {
			return err
		}
		return do(&Session{session: s, nodes: m.all, own: m.own.name})
	})
}

// Ask runs a step on a node. The question and the reply are JSON.
type Ask func(ctx context.Context, step string, question []byte) (reply []byte, err error)

// NewSession returns a session that calls login in place of ssh, for tests. The first node is this machine.
func NewSession(o Options, cluster string, nodes []string, login func(ctx context.Context, node string) (Ask, error)) *Session {
	s := &Session{session: &session{Options: o, r: request{cluster: cluster}}, own: nodes[0]}
	for _, name := range nodes {
		s.nodes = append(s.nodes, &node{name: name})
	}
	s.session.connect = func(ctx context.Context, n *node) (err error) {
		n.ask, err = login(ctx, n.name)
		return err
	}
	return s
}

// Cluster returns the name of the cluster.
func (s *Session) Cluster() string { return s.session.r.cluster }

// Nodes returns the names of all nodes, in the order of cluster.conf.
func (s *Session) Nodes() []string { return namesOf(s.nodes) }

// Own returns the name of this machine's node.
func (s *Session) Own() string { return s.own }

// Login connects to all nodes, and returns a problem for each that refuses the login.
func (s *Session) Login(ctx context.Context) (Problems, error) { return s.session.login(ctx, s.nodes) }

// Call runs a step on one node, and returns its answer. [Session.Login] must have succeeded.
func (s *Session) Call[Q, A any](ctx context.Context, node string, step machine.Step[Q, A], question Q) (A, error) {
	return call(ctx, s.node(node), step, question)
}

// Do runs a step without an answer on the given nodes at the same time.
func (s *Session) Do[Q any](ctx context.Context, nodes []string, step machine.Step[Q, struct{}], question Q) error {
	return do(ctx, s.named(nodes), step, question)
}

// Each calls do for the given nodes at the same time, and joins its errors into one line.
func (s *Session) Each(nodes []string, do func(node string) error) error {
	return each(s.named(nodes), func(n *node) error { return do(n.name) })
}

// Say prints text for the user, unless the output is JSON.
func (s *Session) Say(format string, args ...any) { s.session.say(format, args...) }

// Leave adds a [Task] to the report. commands are what to type on the node.
func (s *Session) Leave(node, what string, commands ...string) {
	s.session.leave(s.node(node), what, commands...)
}

// Refuse prints the problems, and returns an error that ends the operation. It returns err unchanged if that is set, or
// if there are no problems.
func (s *Session) Refuse(found Problems, err error) error { return s.session.refuse(found, err) }

// Change shows the steps, asks for confirmation, and calls do to take them. It then prints the result of do, which is
// one line, and the tasks. A dry run stops after the steps are shown.
//
// An error of do gets the advice to type the command again, unless it matches [ErrHasAdvice].
func (s *Session) Change(ctx context.Context, steps []Step, do func() (result string, err error)) error {
	return s.session.change(ctx, steps, false, "", func() (err error) {
		s.session.result, err = do()
		return err
	})
}

func (s *Session) node(name string) *node {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *node) bool { return n.name == name })]
}

func (s *Session) named(names []string) []*node {
	var nodes []*node
	for _, name := range names {
		nodes = append(nodes, s.node(name))
	}
	return nodes
}
