// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"

	"github.com/o2cb-go/o2cb/internal/nbdfence"
)

// Session is one connection that the server has admitted.
type Session struct {
	gate   *Gate
	client netip.AddrPort

	// The gate's mu protects these.
	initiator string // "" for a client that has not named one, such as nbd-client
	writes    int    // in progress
	closed    bool
	refused   bool // a write was refused and logged
}

// Connect begins the session of a connection.
func (g *Gate) Connect(client netip.AddrPort) *Session {
	s := &Session{gate: g, client: netip.AddrPortFrom(client.Addr().Unmap().WithZone(""), client.Port())}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sessions[s] = true
	return s
}

// Close ends the session. A fence still waits for its writes in progress.
func (s *Session) Close() {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	if s.closed = true; s.writes == 0 {
		delete(s.gate.sessions, s)
	}
}

// BeginWrite reports whether the client may change the disk. If so, call EndWrite when the disk has answered.
func (s *Session) BeginWrite() bool {
	g := s.gate
	g.mu.Lock()
	ok := !s.closed && g.table.admits(s.initiator) && !g.victims[s.initiator]
	first := !ok && !s.refused && !s.closed
	if s.refused = !ok; ok {
		s.writes++
	}
	g.mu.Unlock()
	if first {
		g.log.Warnf("refusing the writes of %s: the disk is reserved, and that machine has no key; see o2cb_ctl fence --help", s.client.Addr())
	}
	return ok
}

// EndWrite ends what BeginWrite has allowed.
func (s *Session) EndWrite() {
	g := s.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.writes--; s.writes > 0 {
		return
	}
	if s.closed {
		delete(g.sessions, s)
	}
	if g.victims[s.initiator] {
		select {
		case g.idle <- struct{}{}:
		default:
		}
	}
}

// Option answers an option of the handshake. handled is false unless it is the option of storage fencing.
func (s *Session) Option(ctx context.Context, option uint32, data []byte) (reply []byte, handled bool) {
	if option != nbdfence.Option {
		return nil, false
	}
	var r nbdfence.Request
	var answer nbdfence.Reply
	if err := json.Unmarshal(data, &r); err != nil {
		answer = nbdfence.Failure(fmt.Errorf("the server cannot read the request: %w", err))
	} else {
		answer = s.obey(ctx, r)
	}
	reply, _ = json.Marshal(answer) // it has only plain types
	return reply, true
}

func (s *Session) obey(ctx context.Context, r nbdfence.Request) nbdfence.Reply {
	g := s.gate
	if r.Command == nbdfence.Hello {
		return s.hello(r.Initiator)
	}
	g.mu.Lock()
	initiator := s.initiator
	g.mu.Unlock()
	if r.Command != nbdfence.Claim {
		if why := g.refusal(); why != "" {
			return unsupported(why)
		}
	}
	if initiator == "" {
		return nbdfence.Failure(errors.New("this connection has not named its initiator"))
	}
	switch r.Command {
	case nbdfence.Claim:
		return s.claim(r.Connection)
	case nbdfence.Read:
		return g.read()
	case nbdfence.Check:
		if err := g.place.writable(); err != nil {
			return unsupported(err.Error())
		}
		return result(nil)
	case nbdfence.Holds:
		return result(g.holds(initiator, r.Key))
	case nbdfence.Register, nbdfence.Unregister, nbdfence.Reserve, nbdfence.Preempt, nbdfence.Clear:
		err := g.change(ctx, initiator, r)
		if err == nil {
			s.logChange(r)
		}
		return result(err)
	}
	return unsupported(fmt.Sprintf("the server does not know the command %.40q; upgrade it", r.Command))
}

func (s *Session) logChange(r nbdfence.Request) {
	if r.Command == nbdfence.Preempt {
		s.gate.log.Warnf("storage fencing: %s has removed the key %#016x", s.client.Addr(), r.Other)
		return
	}
	s.gate.log.Infof("storage fencing: %s from %s, with the key %#016x", r.Command, s.client.Addr(), r.Key)
}

func (s *Session) hello(initiator string) nbdfence.Reply {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	if !validInitiator(initiator) || s.initiator != "" && s.initiator != initiator {
		return nbdfence.Failure(fmt.Errorf("the server does not accept the initiator %.80q", initiator))
	}
	s.initiator = initiator
	return nbdfence.Reply{Status: nbdfence.OK, Instance: s.gate.instance}
}

// claim gives this session's initiator to another connection from the same address. Behind NAT the client
// does not know that connection's address, and finds none.
func (s *Session) claim(connection netip.AddrPort) nbdfence.Reply {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	for other := range s.gate.sessions {
		if other.client == connection && connection.Addr() == s.client.Addr() && !other.closed && (other.initiator == "" || other.initiator == s.initiator) {
			other.initiator = s.initiator
			return result(nil)
		}
	}
	return result(errConflict)
}

func unsupported(why string) nbdfence.Reply {
	return nbdfence.Reply{Status: nbdfence.Unsupported, Why: why}
}

func result(err error) nbdfence.Reply {
	switch {
	case err == nil:
		return nbdfence.Reply{Status: nbdfence.OK}
	case errors.Is(err, errConflict):
		return nbdfence.Reply{Status: nbdfence.Conflict, Why: err.Error()}
	}
	return nbdfence.Failure(err)
}
