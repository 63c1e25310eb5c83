// SPDX-License-Identifier: Apache-2.0

package board

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// Each desired state exists in two places. The shared state is in the value block of a lock, and is lost when the
// nodes that have it leave. Each node also keeps copies on its disk, from which it restores a lost state. decide.Merge
// has the rules for reconciling the two.
//
// A state with a higher Serial is newer. The first other node that stores a state acknowledges it by setting Second to
// its own number plus 1. So Second == 0 means that only one disk has the state.

// MaxLevel is the maximum length in bytes of the level in a DesiredState.
const MaxLevel = 24

// DesiredState is the desired state of a cluster group, regardless of the node that runs it.
type DesiredState = decide.DesiredState

// headSize is the length of Serial and Second, which precede the level in a value block.
const headSize = 9

// frozenSuffix follows the level of a group that is frozen.
const frozenSuffix = "\x00"

// encode returns the value block for a state: 8 bytes of Serial, 1 byte of Second, the level, and frozenSuffix if the
// group is frozen.
func encode(state DesiredState) []byte {
	block := append(binary.BigEndian.AppendUint64(nil, state.Serial), state.Second)
	block = append(block, state.Level...)
	if state.Frozen {
		block = append(block, frozenSuffix...)
	}
	return block
}

func decode(block []byte) (DesiredState, error) {
	if len(block) < headSize {
		return DesiredState{}, fmt.Errorf("the stored level has an invalid size of %d bytes", len(block))
	}
	level, frozen := strings.CutSuffix(string(block[headSize:]), frozenSuffix)
	return DesiredState{Serial: binary.BigEndian.Uint64(block), Second: block[headSize-1], Level: level, Frozen: frozen}, nil
}

// readState returns the state in the value block of a held lock. A lost value gives the zero DesiredState.
func readState(h *libo2dlm.Hold) (DesiredState, error) {
	block, err := h.Value()
	if errors.Is(err, libo2dlm.ErrValueLost) {
		return DesiredState{}, nil
	}
	if err != nil {
		return DesiredState{}, err
	}
	return decode(block)
}

// ErrAlone means that a state is stored only on this node's disk so far. It is lost if this node
// fails and does not return.
var ErrAlone = errors.New("no other node has stored the command yet")

// Store is one node's replica of the desired states of all groups. Every node reads each changed state and keeps a
// copy on its disk, so the states survive a restart of all nodes. It is safe for concurrent use.
type Store struct {
	Domain *libo2dlm.Domain // the lock domain that all nodes share
	Dir    string           // a directory on disk for the copies
	Node   uint8            // the number of this node, at most 254

	// Ring notifies the other nodes to read the states now. It may be nil if they poll often enough.
	Ring func(context.Context) error
	// Announce tells the other nodes which state this node has set, proposed or restored. It may be nil.
	Announce func(ctx context.Context, group string) error

	// mu guards unsaved. It is also held while a state is read or written, including the wait for its
	// lock, so unsaved always describes the last access to the disk.
	mu      sync.Mutex
	unsaved map[string]error // by group, why its last write to the disk failed; a later success removes the entry
}

// Unsaved returns the error that kept this node from storing a state, or nil. The node still follows
// that state until it restarts.
func (s *Store) Unsaved() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, err := range s.unsaved {
		return err
	}
	return nil
}

// Path returns the file with the copies of a state.
func (s *Store) Path(group string) string { return filepath.Join(s.Dir, "w."+group) }

// The size limit of a copy on disk, and how long and how often Set checks that another node has a copy.
const (
	maxCopySize    = 4096
	replicaTimeout = 2 * time.Second
	replicaPoll    = 50 * time.Millisecond
)

// load returns the copies on this node's disk, or the zero value if there is no file.
func (s *Store) load(group string) (decide.Copies, error) {
	src, err := textfile.Read(s.Path(group), maxCopySize)
	if err != nil || !src.There {
		return decide.Copies{}, err
	}
	var c decide.Copies
	if err := json.Unmarshal([]byte(src.Text), &c); err != nil {
		return decide.Copies{}, fmt.Errorf("%s: %w", s.Path(group), err)
	}
	return c, nil
}

// Knows reports whether this node has ever seen a state for a group. It reads only the local disk.
//
// A file that cannot be read counts as a state.
func (s *Store) Knows(group string) bool {
	c, err := s.load(group)
	return err != nil || c != decide.Copies{}
}

// save writes the copies durably.
func (s *Store) save(ctx context.Context, group string, c decide.Copies) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	lock, err := textfile.Acquire(ctx, s.Path(group))
	if err != nil {
		return err
	}
	defer lock.Release()
	was, err := textfile.Read(s.Path(group), maxCopySize)
	if err != nil {
		return err
	}
	return lock.Replace(was, string(text)+"\n")
}

// Set sets the desired level of a group, and waits until another node has a copy. After two seconds
// it returns ErrAlone, but the state applies anyway.
func (s *Store) Set(ctx context.Context, group, level string) error {
	if len(level) > MaxLevel {
		return fmt.Errorf("the level %q has more than %d bytes", level, MaxLevel)
	}
	return s.set(ctx, group, func(state *DesiredState) { state.Level = level })
}

// Propose sets the desired level of a group that has none yet, and returns at once. A state that a
// user has set on any node takes precedence, however late that node joins.
func (s *Store) Propose(ctx context.Context, group, level string) error {
	first := false // the group had no level, so this node's proposal is the first
	s.mu.Lock()
	err := s.recordSaveError(group, s.update(ctx, group, true, func(shared DesiredState, own decide.Copies) (DesiredState, decide.Copies) {
		first = shared.Level == ""
		if !first {
			// Change nothing. All nodes propose at the same time, and each new serial would make every node write its
			// disk.
			return shared, own
		}
		return decide.Next(shared, own, s.Node, 0, func(state *DesiredState) { state.Level = cmp.Or(state.Level, level) })
	}))
	s.mu.Unlock()
	if err != nil || !first {
		return err
	}
	return s.announce(ctx, group)
}

func (s *Store) announce(ctx context.Context, group string) error {
	if s.Announce == nil {
		return nil
	}
	return s.Announce(ctx, group)
}

// Freeze freezes or thaws a group. No node starts, stops or moves a frozen group. Freeze waits and
// returns like Set.
func (s *Store) Freeze(ctx context.Context, group string, frozen bool) error {
	return s.set(ctx, group, func(state *DesiredState) { state.Frozen = frozen })
}

// Renew gives a state a new serial, and changes nothing else. It does not wait for the other nodes.
func (s *Store) Renew(ctx context.Context, group string) error {
	if _, err := s.write(ctx, group, 0, func(*DesiredState) {}); err != nil {
		return err
	}
	return s.announce(ctx, group)
}

// set changes a state and waits until another node has it too.
func (s *Store) set(ctx context.Context, group string, change func(*DesiredState)) error {
	serial, err := s.write(ctx, group, uint64(time.Now().UnixMicro()), change)
	if err == nil {
		err = s.announce(ctx, group)
	}
	if err == nil && s.Ring != nil {
		err = s.Ring(ctx)
	}
	if err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < replicaTimeout; {
		switch now, err := s.Look(ctx, group); {
		case err != nil:
			return err
		case now.Serial != serial || now.Second != 0:
			return nil // another node has stored it, or it was superseded
		}
		if err := patience.Sleep(ctx, replicaPoll); err != nil {
			return err
		}
	}
	return ErrAlone
}

// write stores a changed state on the disk, and then publishes it. If the disk is full, the other nodes can still
// store it. micros is the time of the command, or 0 for a proposal. It returns the new serial.
func (s *Store) write(ctx context.Context, group string, micros uint64, change func(*DesiredState)) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var serial uint64
	err := s.update(ctx, group, true, func(shared DesiredState, own decide.Copies) (DesiredState, decide.Copies) {
		next, own := decide.Next(shared, own, s.Node, micros, change)
		serial = next.Serial
		return next, own
	})
	return serial, s.recordSaveError(group, err)
}

// recordSaveError records and swallows an unsavedError, and returns any other error. The caller holds mu.
func (s *Store) recordSaveError(group string, err error) error {
	delete(s.unsaved, group)
	unsaved, is := errors.AsType[unsavedError](err)
	if !is {
		return err
	}
	if s.unsaved == nil {
		s.unsaved = make(map[string]error)
	}
	s.unsaved[group] = unsaved
	return nil
}

// update replaces a state and its copies under an exclusive lock. The function to gets the shared state and this node's
// copies, and returns their new values. The caller holds mu.
//
// update writes the disk first. If that fails, it returns an unsavedError, and publishes the state only if force is
// set. Without force, a node therefore never acknowledges a state that it has not stored.
func (s *Store) update(
	ctx context.Context, group string, force bool, to func(DesiredState, decide.Copies) (DesiredState, decide.Copies),
) error {
	h, err := s.Domain.Lock(ctx, libo2dlm.Name("w."+group), libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	defer h.Release()
	block, err := readState(h)
	if err != nil {
		return err
	}
	own, err := s.load(group)
	if err != nil {
		return err
	}
	next, mine := to(block, own)
	var unsaved error
	if mine != own {
		if err := s.save(ctx, group, mine); err != nil {
			unsaved = unsavedError{err}
		}
	}
	if next != block && (unsaved == nil || force) {
		err = h.SetValue(encode(next))
	}
	return cmp.Or(err, unsaved)
}

// unsavedError means that a state could not be written to the disk.
type unsavedError struct{ error }

func (e unsavedError) Unwrap() error { return e.error }

// Look reads the desired state of a group. Serial is 0 if it was never set. Look also reconciles this replica: it
// stores a copy of a new state, acknowledges the copy to the other nodes, and restores a state that was lost.
func (s *Store) Look(ctx context.Context, group string) (DesiredState, error) {
	state, restored, err := s.merge(ctx, group)
	if err == nil && restored {
		err = s.announce(ctx, group)
	}
	return state, err
}

// merge reconciles the shared state with this node's copies, and returns the state that applies. restored reports that
// a copy has replaced the shared state. It tries the shared lock first, and takes the exclusive lock only if the
// shared state has to change.
func (s *Store) merge(ctx context.Context, group string) (_ DesiredState, restored bool, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	block, accepted, err := s.accept(ctx, group)
	if err != nil || accepted {
		return block, false, err
	}
	shared := block
	err = s.update(ctx, group, false, func(now DesiredState, own decide.Copies) (DesiredState, decide.Copies) {
		shared = now
		block, own = decide.Merge(now, own, s.Node)
		return block, own
	})
	err = s.recordSaveError(group, err)
	if s.unsaved[group] != nil {
		return shared, false, nil // follow the shared state even with a full disk, but do not acknowledge it
	}
	return block, block.Serial != shared.Serial, err
}

// accept reads the shared state. If this node has nothing to add to it, accept stores a copy and reports true. It takes
// only the shared lock, because an exclusive one makes all other nodes request theirs again. The caller holds mu.
func (s *Store) accept(ctx context.Context, group string) (block DesiredState, accepted bool, err error) {
	h, err := s.Domain.Lock(ctx, libo2dlm.Name("w."+group), libo2dlm.Shared)
	if err != nil {
		return DesiredState{}, false, err
	}
	defer func() { err = errors.Join(err, h.Release()) }()
	block, err = readState(h)
	if err != nil {
		return DesiredState{}, false, err
	}
	own, err := s.load(group)
	if err != nil {
		return DesiredState{}, false, err
	}
	next, mine := decide.Merge(block, own, s.Node)
	if next != block {
		return block, false, nil // the shared state has to change, which needs the exclusive lock
	}
	var unsaved error
	if mine != own {
		if err := s.save(ctx, group, mine); err != nil {
			unsaved = unsavedError{err}
		}
	}
	return block, true, s.recordSaveError(group, unsaved)
}
