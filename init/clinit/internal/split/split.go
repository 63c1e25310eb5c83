// SPDX-License-Identifier: Apache-2.0

// Package split prevents and detects a split of clinit's lock domain.
//
// A node that joins a domain asks only the nodes that its kernel counts as live (dlm_try_to_join_domain in
// fs/ocfs2/dlm/dlmdomain.c). If a member is paused at that moment, the two nodes have separate domains of one name, and
// both can hold each lease. The kernel never merges them.
//
// [Members.CheckJoin] says when a join is unsafe. A [Detector] finds a split that has happened anyway.
//
// A presence is a lease, a cluster-wide lock, that each daemon holds while it is in the domain. A member is a daemon
// that has joined. A node is connected if this node's kernel has a TCP connection to it, and missing if this node
// finds no presence of it in its own domain.
package split

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// Presence is a daemon's statement that it holds its presence lease.
type Presence struct {
	Name  string         // the node name in the name of the lease
	Token libo2dlm.Token // changes each time the lease is acquired
	Side  Side
}

// Side describes the daemons that share a domain.
type Side struct {
	Nodes  int    // the number of nodes with a daemon
	Groups int    // the groups that they run
	First  string // the name of their first node, in alphabetical order
}

// yieldsTo reports whether s is the side to reboot. That is the side with fewer nodes, or else with fewer groups, or
// else with the later first name. Both sides get the same result.
func (s Side) yieldsTo(other Side) bool {
	return cmp.Or(
		cmp.Compare(s.Nodes, other.Nodes),
		cmp.Compare(s.Groups, other.Groups),
		cmp.Compare(other.First, s.First),
	) < 0
}

// Network reaches the other daemons without the lock manager.
type Network interface {
	// Connected returns the nodes to which the kernel has a connection. It closes that when it declares a node dead.
	Connected() []string
	// Send sends a message, which may get lost.
	Send(node string, message []byte)
	// Receive calls got with each message until ctx ends. Any machine may have sent it.
	Receive(ctx context.Context, got func(message []byte)) error
}

// Options configure a Detector.
type Options struct {
	Node    string // the name of this node
	Network Network
	// Own returns the presence of this daemon. It must return false before the lease is released.
	Own func() (p Presence, held bool)
	// IsFree reports whether a presence lease certainly has no owner in this node's domain.
	IsFree func(ctx context.Context, name string) bool
	// Alone reports whether no other daemon has shared the domain since this node joined. It may be nil.
	Alone func() bool
}

// Detector finds the daemons that are in another domain.
//
// To the lock manager, such a daemon looks like one that does not run. So the detector asks it over the network, finds
// its presence lease free, and asks again. If both answers have the same token, the daemon held a lease while that was
// free here. No start, stop or delay can cause that within one domain. A node that does not answer proves nothing.
//
// One goroutine calls Serve, and another one calls the other methods.
type Detector struct {
	Options
	timeout  time.Duration // for answers
	attempts int           // how often a question is sent in that time
	answers  chan message
	separate map[string]Side      // the nodes that are proven to be in another domain
	provenAt map[string]time.Time // when each of them was last proven to be there
}

// New returns a Detector without evidence.
func New(o Options) *Detector {
	const maxNodes = 255
	return &Detector{
		Options:  o,
		timeout:  500 * time.Millisecond,
		attempts: 2,
		answers:  make(chan message, maxNodes),
		separate: make(map[string]Side),
		provenAt: make(map[string]time.Time),
	}
}

// message is a question or an answer. Other versions read it, so the JSON names must not change.
type message struct {
	From   string
	Nonce  string    // random, so that neither a late answer nor a machine outside the cluster's network counts
	Answer *Presence `json:",omitempty"` // nil in a question
}

const messagePrefix = "clinit-presence "

func (d *Detector) send(node, nonce string, answer *Presence) {
	text, _ := json.Marshal(message{d.Node, nonce, answer}) // these types cannot fail
	d.Network.Send(node, append([]byte(messagePrefix), text...))
}

// Serve answers the other daemons and receives their answers, until ctx ends.
func (d *Detector) Serve(ctx context.Context) error { return d.Network.Receive(ctx, d.receive) }

func (d *Detector) receive(packet []byte) {
	var m message
	text, ours := strings.CutPrefix(string(packet), messagePrefix)
	if !ours || json.Unmarshal([]byte(text), &m) != nil {
		return
	}
	if m.Answer != nil {
		select {
		case d.answers <- m:
		default: // the next check asks again
		}
	} else if own, held := d.Own(); held {
		d.send(m.From, m.Nonce, &own)
	}
}

// ask returns the presences of those nodes that answer in time. It repeats the question, which may get lost.
func (d *Detector) ask(ctx context.Context, nodes []string) map[string]Presence {
	nonce, answers := rand.Text(), make(map[string]Presence)
	for range d.attempts {
		for _, node := range nodes {
			if _, answered := answers[node]; !answered {
				d.send(node, nonce, nil)
			}
		}
		attempt, cancel := context.WithTimeout(ctx, d.timeout/time.Duration(d.attempts))
		for len(answers) < len(nodes) && attempt.Err() == nil {
			select {
			case m := <-d.answers:
				if m.Nonce == nonce && slices.Contains(nodes, m.From) {
					answers[m.From] = *m.Answer
				}
			case <-attempt.Done():
			}
		}
		cancel()
	}
	return answers
}

// Check returns those of the missing nodes that are in another domain. The evidence lasts until a node is no longer
// missing or no longer connected, because its groups can outlive its daemon.
//
// An unconnected node may have been declared dead, and must not prevent the failover. But a daemon that was always alone
// asks such a node too: it answers seconds before the kernel connects, and a mount can follow the connection at once.
// That evidence lasts for answerLifetime.
func (d *Detector) Check(ctx context.Context, missing []string) []string {
	suspects := d.connectedAmong(missing)
	alone := d.Alone != nil && d.Alone()
	// Drop the evidence that has expired.
	maps.DeleteFunc(d.separate, func(node string, _ Side) bool {
		isRecent := alone && time.Since(d.provenAt[node]) < answerLifetime
		return !isRecent && !slices.Contains(suspects, node)
	})
	if alone {
		suspects = missing
	}
	// Ask, keep the nodes whose presence lease is free in this domain, and ask those again; see [Detector].
	before := d.ask(ctx, suspects)
	maps.DeleteFunc(before, func(_ string, p Presence) bool { return !d.IsFree(ctx, p.Name) })
	for node, after := range d.ask(ctx, slices.Collect(maps.Keys(before))) {
		if after.Token == before[node].Token {
			d.separate[node], d.provenAt[node] = after.Side, time.Now()
		}
	}
	return slices.Sorted(maps.Keys(d.separate))
}

func (d *Detector) connectedAmong(nodes []string) []string {
	if len(nodes) == 0 {
		return nil
	}
	connected := d.Network.Connected()
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !slices.Contains(connected, node) })
}

// Yields reports whether the repair is to reboot this node's side, and not the nodes that Check has returned.
func (d *Detector) Yields(own Side) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(d.separate)), own.yieldsTo)
}
