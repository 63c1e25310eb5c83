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

// Each wish exists in two places. The shared wish is in the value block of a lock, and is lost when the nodes that
// have it leave. Each node also keeps copies on its disk, from which it restores a lost wish. decide.Merge has the
// rules for reconciling the two.
//
// A wish with a higher Serial is newer. The first other node that stores a wish acknowledges it by setting Second to
// its own number plus 1. So Second == 0 means that only one disk has the wish.

// MaxLevel is the maximum length in bytes of the level in a Wish.
const MaxLevel = 24

// Wish is the desired state of a cluster group, regardless of the node that runs it.
type Wish = decide.DesiredState

// headSize is the length of Serial and Second, which precede the level in a value block.
const headSize = 9

// frozenSuffix follows the level of a group that is frozen.
const frozenSuffix = "\x00"

// encode returns the value block for a wish: 8 bytes of Serial, 1 byte of Second, the level, and frozenSuffix if the
// group is frozen.
func encode(w Wish) []byte {
	block := append(binary.BigEndian.AppendUint64(nil, w.Serial), w.Second)
	block = append(block, w.Level...)
	if w.Frozen {
		block = append(block, frozenSuffix...)
	}
	return block
}

func decode(block []byte) (Wish, error) {
	if len(block) < headSize {
		return Wish{}, fmt.Errorf("the stored level has an invalid size of %d bytes", len(block))
	}
	level, frozen := strings.CutSuffix(string(block[headSize:]), frozenSuffix)
	return Wish{Serial: binary.BigEndian.Uint64(block), Second: block[headSize-1], Level: level, Frozen: frozen}, nil
}

// read returns the wish in the value block of a held lock. A lost value gives the zero Wish.
func read(h *libo2dlm.Hold) (Wish, error) {
	block, err := h.Value()
	if errors.Is(err, libo2dlm.ErrValueLost) {
		return Wish{}, nil
	}
	if err != nil {
		return Wish{}, err
	}
	return decode(block)
}

// ErrAlone means that a wish is stored only on this node's disk so far. It is lost if this node
// fails and does not return.
var ErrAlone = errors.New("no other node has stored the command yet")

// Wishes is one node's replica of the desired states of all groups. Every node reads each changed state and keeps a
// copy on its disk, so the states survive a restart of all nodes. It is safe for concurrent use.
type Wishes struct {
	Domain *libo2dlm.Domain // the lock domain that all nodes share
	Dir    string           // a directory on disk for the copies
	Node   uint8            // the number of this node, at most 254

	// Ring notifies the other nodes to read the wishes now. It may be nil if they poll often enough.
	Ring func(context.Context) error
	// Announce tells the other nodes which wish this node has set, proposed or restored. It may be nil.
	Announce func(ctx context.Context, group string) error

	// mu guards unsaved. It is also held while a wish is read or written, including the wait for its
	// lock, so unsaved always describes the last access to the disk.
	mu      sync.Mutex
	unsaved map[string]error // by group, why its last write to the disk failed; a later success removes the entry
}

// Unsaved returns the error that kept this node from storing a wish, or nil. The node still follows
// that wish until it restarts.
func (w *Wishes) Unsaved() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, err := range w.unsaved {
		return err
	}
	return nil
}

// Path returns the file with the copies of a wish.
func (w *Wishes) Path(group string) string { return filepath.Join(w.Dir, "w."+group) }

// The size limit of a copy on disk, and how long and how often Set checks that another node has a copy.
const (
	maxCopySize    = 4096
	replicaTimeout = 2 * time.Second
	replicaPoll    = 50 * time.Millisecond
)

// load returns the copies on this node's disk, or the zero value if there is no file.
func (w *Wishes) load(group string) (decide.Copies, error) {
	src, err := textfile.Read(w.Path(group), maxCopySize)
	if err != nil || !src.There {
		return decide.Copies{}, err
	}
	var c decide.Copies
	if err := json.Unmarshal([]byte(src.Text), &c); err != nil {
		return decide.Copies{}, fmt.Errorf("%s: %w", w.Path(group), err)
	}
	return c, nil
}

// Knows reports whether this node has ever seen a wish for a group. It reads only the local disk.
//
// A file that cannot be read counts as a wish.
func (w *Wishes) Knows(group string) bool {
	c, err := w.load(group)
	return err != nil || c != decide.Copies{}
}

// save writes the copies durably.
func (w *Wishes) save(ctx context.Context, group string, c decide.Copies) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	lock, err := textfile.Acquire(ctx, w.Path(group))
	if err != nil {
		return err
	}
	defer lock.Release()
	was, err := textfile.Read(w.Path(group), maxCopySize)
	if err != nil {
		return err
	}
	return lock.Replace(was, string(text)+"\n")
}

// Set sets the desired level of a group, and waits until another node has a copy. After two seconds
// it returns ErrAlone, but the wish applies anyway.
func (w *Wishes) Set(ctx context.Context, group, level string) error {
	if len(level) > MaxLevel {
		return fmt.Errorf("the level %q has more than %d bytes", level, MaxLevel)
	}
	return w.set(ctx, group, func(wish *Wish) { wish.Level = level })
}

// Propose sets the desired level of a group that has none yet, and returns at once. A wish that a
// user has set on any node takes precedence, however late that node joins.
func (w *Wishes) Propose(ctx context.Context, group, level string) error {
	first := false // the group had no level, so this node's proposal is the first
	w.mu.Lock()
	err := w.recordSaveError(group, w.update(ctx, group, true, func(shared Wish, own decide.Copies) (Wish, decide.Copies) {
		first = shared.Level == ""
		if !first {
			// Change nothing. All nodes propose at the same time, and each new serial would make every node write its
			// disk.
			return shared, own
		}
		return decide.Next(shared, own, w.Node, 0, func(wish *Wish) { wish.Level = cmp.Or(wish.Level, level) })
	}))
	w.mu.Unlock()
	if err != nil || !first {
		return err
	}
	return w.announce(ctx, group)
}

func (w *Wishes) announce(ctx context.Context, group string) error {
	if w.Announce == nil {
		return nil
	}
	return w.Announce(ctx, group)
}

// Freeze freezes or thaws a group. No node starts, stops or moves a frozen group. Freeze waits and
// returns like Set.
func (w *Wishes) Freeze(ctx context.Context, group string, frozen bool) error {
	return w.set(ctx, group, func(wish *Wish) { wish.Frozen = frozen })
}

// Renew gives a wish a new serial, and changes nothing else. It does not wait for the other nodes.
func (w *Wishes) Renew(ctx context.Context, group string) error {
	if _, err := w.write(ctx, group, 0, func(*Wish) {}); err != nil {
		return err
	}
	return w.announce(ctx, group)
}

// set changes a wish and waits until another node has it too.
func (w *Wishes) set(ctx context.Context, group string, change func(*Wish)) error {
	serial, err := w.write(ctx, group, uint64(time.Now().UnixMicro()), change)
	if err == nil {
		err = w.announce(ctx, group)
	}
	if err == nil && w.Ring != nil {
		err = w.Ring(ctx)
	}
	if err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < replicaTimeout; {
		switch now, err := w.Look(ctx, group); {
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

// write stores a changed wish on the disk, and then publishes it. If the disk is full, the other nodes can still
// store it. micros is the time of the command, or 0 for a proposal. It returns the new serial.
func (w *Wishes) write(ctx context.Context, group string, micros uint64, change func(*Wish)) (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var serial uint64
	err := w.update(ctx, group, true, func(shared Wish, own decide.Copies) (Wish, decide.Copies) {
		next, own := decide.Next(shared, own, w.Node, micros, change)
		serial = next.Serial
		return next, own
	})
	return serial, w.recordSaveError(group, err)
}

// recordSaveError records and swallows an unsavedError, and returns any other error. The caller holds mu.
func (w *Wishes) recordSaveError(group string, err error) error {
	delete(w.unsaved, group)
	unsaved, is := errors.AsType[unsavedError](err)
	if !is {
		return err
	}
	if w.unsaved == nil {
		w.unsaved = make(map[string]error)
	}
	w.unsaved[group] = unsaved
	return nil
}

// update replaces a wish and its copies under an exclusive lock. The function to gets the shared wish and this node's
// copies, and returns their new values. The caller holds mu.
//
// update writes the disk first. If that fails, it returns an unsavedError, and publishes the wish only if force is
// set. Without force, a node therefore never acknowledges a wish that it has not stored.
func (w *Wishes) update(
	ctx context.Context, group string, force bool, to func(Wish, decide.Copies) (Wish, decide.Copies),
) error {
	h, err := w.Domain.Lock(ctx, libo2dlm.Name("w."+group), libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	defer h.Release()
	block, err := read(h)
	if err != nil {
		return err
	}
	own, err := w.load(group)
	if err != nil {
		return err
	}
	next, mine := to(block, own)
	var unsaved error
	if mine != own {
		if err := w.save(ctx, group, mine); err != nil {
			unsaved = unsavedError{err}
		}
	}
	if next != block && (unsaved == nil || force) {
		err = h.SetValue(encode(next))
	}
	return cmp.Or(err, unsaved)
}

// unsavedError means that a wish could not be written to the disk.
type unsavedError struct{ error }

func (e unsavedError) Unwrap() error { return e.error }

// Look reads the desired state of a group. Serial is 0 if it was never set. Look also reconciles this replica: it
// stores a copy of a new wish, acknowledges the copy to the other nodes, and restores a wish that was lost.
func (w *Wishes) Look(ctx context.Context, group string) (Wish, error) {
	wish, restored, err := w.merge(ctx, group)
	if err == nil && restored {
		err = w.announce(ctx, group)
	}
	return wish, err
}

// merge reconciles the shared wish with this node's copies, and returns the wish that applies. restored reports that
// a copy has replaced the shared wish. It tries the shared lock first, and takes the exclusive lock only if the
// shared wish has to change.
func (w *Wishes) merge(ctx context.Context, group string) (_ Wish, restored bool, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	block, accepted, err := w.accept(ctx, group)
	if err != nil || accepted {
		return block, false, err
	}
	shared := block
	err = w.update(ctx, group, false, func(now Wish, own decide.Copies) (Wish, decide.Copies) {
		shared = now
		block, own = decide.Merge(now, own, w.Node)
		return block, own
	})
	err = w.recordSaveError(group, err)
	if w.unsaved[group] != nil {
		return shared, false, nil // follow the shared wish even with a full disk, but do not acknowledge it
	}
	return block, block.Serial != shared.Serial, err
}

// accept reads the shared wish. If this node has nothing to add to it, accept stores a copy and reports true. It takes
// only the shared lock, because an exclusive one makes all other nodes request theirs again. The caller holds mu.
func (w *Wishes) accept(ctx context.Context, group string) (block Wish, accepted bool, err error) {
	h, err := w.Domain.Lock(ctx, libo2dlm.Name("w."+group), libo2dlm.Shared)
	if err != nil {
		return Wish{}, false, err
	}
	defer func() { err = errors.Join(err, h.Release()) }()
	block, err = read(h)
	if err != nil {
		return Wish{}, false, err
	}
	own, err := w.load(group)
	if err != nil {
		return Wish{}, false, err
	}
	next, mine := decide.Merge(block, own, w.Node)
	if next != block {
		return block, false, nil // the shared wish has to change, which needs the exclusive lock
	}
	var unsaved error
	if mine != own {
		if err := w.save(ctx, group, mine); err != nil {
			unsaved = unsavedError{err}
		}
	}
	return block, true, w.recordSaveError(group, unsaved)
}
