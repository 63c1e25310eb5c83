// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Under Converge, the nodes cannot call each other. A tool such as Ansible runs the command on all nodes, collects
// what each one prints, and passes all of that to the next run. One such run on all nodes is a round.

// Round is what converge prints on one node. The caller passes it to all nodes in the next round.
type Round struct {
	Node    string   `json:"node"`
	Number  int      `json:"round"`             // the first round is 1
	Outcome *Outcome `json:"outcome,omitempty"` // the end of the work; as soon as one node prints it, no more rounds are needed
	Request string   `json:"request"`           // a salted checksum of the desired cluster
	Seed    string   `json:"seed"`              // a random text that identifies this run
	Answers []Answer `json:"answers"`           // of the steps that this node has done; they can contain passwords
}

// Answer is the result of a step. Only converge itself reads it.
type Answer struct {
	Round    int    `json:"round"`
	Question string `json:"question"` // the name of the step, a checksum of its argument, and the version of the program
	Reply    string `json:"reply"`    // in base64, so that no tool takes a part of it for a template
}

// version returns the version of the program that has done the step, or "".
func (a Answer) version() string {
	if words := strings.Fields(a.Question); len(words) > 2 {
		return words[2]
	}
	return ""
}

// errWaiting ends a round: the next step needs an answer that another node has not sent yet.
var errWaiting = errors.New("waiting for another node")

// relay replaces ssh with rounds. In each round, every node runs the same operation from its beginning. A step that was
// done in an earlier round is answered from the record. A node does a new step itself if it is its own, and otherwise
// ends the round. So the operation must be deterministic, and each step is done exactly once.
type relay struct {
	own *Round // the result that this node prints
	// serve does a step on this node.
	serve func(ctx context.Context, step string, question []byte) ([]byte, error)

	// lock guards the fields below while steps run in parallel. Between such steps, one goroutine owns them.
	lock       sync.Mutex
	rounds     map[string]*Round // by node
	used       map[string]int    // how many answers of each node were replayed
	inParallel bool              // the present steps are independent of each other; see parallel
	waiting    bool              // an answer is missing; only steps that run in parallel with it may still begin
	fault      error             // the record does not fit the operation
}

// newRelay begins the next round of the node called own. last has the results of the previous round, and is empty in
// the first one. request is the encoded desired state.
func newRelay(own string, nodes []string, last []Round, request []byte) (*relay, error) {
	r := &relay{rounds: map[string]*Round{}, used: map[string]int{}}
	for _, round := range last {
		switch {
		case !slices.Contains(nodes, round.Node) || r.rounds[round.Node] != nil:
			return nil, fmt.Errorf("previous has an unexpected result of the node %q: pass one result of each node that takes part", round.Node)
		case round.Request != checksum(round.Seed, request):
			return nil, fmt.Errorf("%s was given another desired cluster than %s: all nodes need the same values",
				round.Node, own)
		}
		r.rounds[round.Node] = &round
	}
	if r.rounds[own] == nil {
		seed := rand.Text()
		r.rounds[own] = &Round{Node: own, Seed: seed, Request: checksum(seed, request), Answers: []Answer{}}
	}
	r.own = r.rounds[own]
	for _, name := range nodes {
		if r.rounds[name] == nil {
			r.rounds[name] = &Round{}
		}
		// Each result must be from this node's last round, or from the next one if that node was faster.
		if n := r.rounds[name].Number; n < r.own.Number || n > r.own.Number+1 {
			return nil, fmt.Errorf("previous lacks the result of %s from round %d: start again without previous results",
				name, r.own.Number)
		}
	}
	r.own.Number++
	return r, nil
}

func checksum(salt string, text []byte) string {
	return fmt.Sprintf("%x", sha256.Sum256(append([]byte(salt), text...)))
}

// connect takes the place of a login. It sets n.ask to a function that replays a recorded answer, or does the step
// and records its answer.
func (r *relay) connect(_ context.Context, n *node) error {
	n.relay = r
	n.ask = func(ctx context.Context, step string, question []byte) ([]byte, error) {
		id := step + " " + checksum("", question) + " " + cli.Version()
		reply, due, err := r.replay(n.name, id)
		if !due {
			return reply, err
		}
		reply, err = r.serve(ctx, step, question)
		r.lock.Lock()
		defer r.lock.Unlock()
		if err != nil { // nothing can be recorded, so the other nodes cannot follow
			r.fault = err
			return nil, err
		}
		r.own.Answers = append(r.own.Answers, Answer{r.own.Number, id, base64.StdEncoding.EncodeToString(reply)})
		r.used[n.name]++
		return reply, nil
	}
	return nil
}

// replay returns the next recorded answer of the named node. id identifies the step and its argument, and must match
// the record. due is true if the step is new and belongs to this node, which has to do it now. If another node's
// answer is missing, the error is errWaiting.
func (r *relay) replay(name, id string) (reply []byte, due bool, err error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	round, i := r.rounds[name], r.used[name]
	switch {
	case r.fault != nil:
		return nil, false, r.fault
	case r.waiting && !r.inParallel: // errWaiting is being returned, and deferred steps must not take it for a failure
		return nil, false, errWaiting
	case round == r.own && i == len(round.Answers):
		return nil, true, nil
	// A fast node may have finished this round already. Its new answers are ignored, so that all nodes meet in one round.
	case i == len(round.Answers) || round != r.own && round.Answers[i].Round >= r.own.Number:
		r.waiting = true
		return nil, false, errWaiting
	case round.Answers[i].Question != id:
		// With two versions, this happens at the first step, which changes nothing.
		r.fault = cli.CheckVersion(name, round.Answers[i].version())
		if r.fault == nil {
			r.fault = fmt.Errorf("%s has done a different step than %s expects: start again without previous results",
				name, r.own.Node)
		}
		return nil, false, r.fault
	}
	r.used[name]++
	reply, r.fault = base64.StdEncoding.DecodeString(round.Answers[i].Reply)
	return reply, false, r.fault
}

// parallel marks the beginning of steps that do not depend on each other. It returns the function that marks their end.
func (r *relay) parallel() (end func()) {
	r.inParallel = !r.waiting
	return func() { r.inParallel = false }
}
