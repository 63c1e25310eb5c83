// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file compares a peer's answer with this node's configuration. It also
// defines the value block in which a node publishes its fencing settings.

// compare sets the state of a peer from the reply.
func (q *Inquiry) compare(ctx context.Context, p *Peer, reply peers.Reply) {
	block, answered := reply.Records[p.Number]
	switch {
	case reply.Absent[p.Number]:
		p.Reason = "not compared yet; o2cb_ctl status on " + p.Name + " publishes its configuration"
	case reply.Errors[p.Number] != nil:
		p.Reason = reply.Errors[p.Number].Error()
	case !answered:
		p.TimedOut = true
		p.Reason = fmt.Sprintf("no answer within %s: a node has died, perhaps this one, and is not yet declared dead",
			q.Patience)
	default:
		q.compareRecord(p, block, reply.Fencing[p.Number])
		if p.State == Unknown {
			return
		}
		if found := q.compareMounts(ctx, p.Number, reply.Mounts[p.Number]); len(found) > 0 {
			p.State, p.Differences = Differs, append(p.Differences, found...)
		}
	}
}

// compareRecord sets the state of a peer from the value blocks with its record
// and its fencing settings. If the record is unusable, the state stays Unknown
// and the reason says why.
func (q *Inquiry) compareRecord(p *Peer, block, fencing []byte) {
	theirs, err := peers.Decode(block)
	switch {
	case errors.Is(err, peers.ErrEmpty):
		p.Reason = "its record was lost with a node that died; o2cb_ctl status on it publishes it again"
	case err != nil:
		p.Reason = err.Error()
	case theirs.Node != p.Number:
		p.Reason = fmt.Sprintf("the record belongs to node %d", theirs.Node)
	default:
		p.State = Same
		p.Differences = append(p.Differences, peers.Compare(q.own, theirs)...)
		p.Differences = append(p.Differences, q.compareFencing(p.Number, fencing)...)
		if len(p.Differences) > 0 {
			p.State = Differs
		}
	}
}

// whyNotPublished adds the likely cause to an error from publishing.
func whyNotPublished(err error) error {
	switch {
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("the kernel refused to let this node join: it has no heartbeat, or the other nodes have a different configuration: %w", err)
	case errors.Is(err, peers.ErrNoAnswer):
		return fmt.Errorf("%w: a node may have died, and is not yet declared dead", err)
	case errors.Is(err, unix.ENOTCONN):
		return fmt.Errorf("a node that is alive cannot be reached over the cluster's network: %w", err)
	}
	return err
}

// blockReadTimeout limits the time for reading the heartbeat blocks of peers that did not answer.
const blockReadTimeout = time.Second

// unanswered reports whether the comparison has no result for a peer yet.
func unanswered(p Peer) bool { return p.State == Unknown }

// liveSlots returns the heartbeat blocks of the live nodes, by node number. It reads the disks only
// if a peer did not answer, and skips those that fail or time out.
func (q *Inquiry) liveSlots() map[int]volume.Slot {
	found := map[int]volume.Slot{}
	if q.Blocks == nil || q.cluster == nil || !slices.ContainsFunc(q.report.Peers, unanswered) {
		return found
	}
	ctx, cancel := context.WithTimeout(context.Background(), blockReadTimeout)
	defer cancel()
	for _, r := range q.cluster.Regions {
		if r.Device == "" {
			continue
		}
		slots, err := q.Blocks(ctx, r)
		if err != nil {
			continue
		}
		for _, s := range slots {
			// The two nodes may have different dead times, so allow the longer one.
			lenient := s
			lenient.DeadTime = max(s.DeadTime, q.own.Timing.DeadTime())
			if beat.Fresh(lenient, time.Now()) {
				found[s.Number] = s
			}
		}
	}
	return found
}

// compareDeadThreshold compares the dead threshold in a peer's heartbeat block with this node's.
// Old kernels do not write it.
func (q *Inquiry) compareDeadThreshold(p *Peer, s volume.Slot) {
	own := q.own.Timing.Get(cluster.DeadThreshold)
	theirs := strconv.Itoa(int(s.DeadTime / liveness.Interval))
	if s.DeadTime == 0 || own == "" || own == theirs {
		return
	}
	if p.State == Unknown {
		p.State, p.Reason = Differs, "its heartbeat shows a different dead time"
	}
	p.Differences = append(p.Differences,
		peers.Difference{Setting: string(cluster.DeadThreshold), Own: own, Theirs: theirs})
}

// fencing is what a node publishes about its fencing, in the layout of the value block. It holds nothing of the
// content of a fence file, not even a digest, because those files have passwords.
type fencing struct {
	Magic            [4]byte // a later layout must change this
	Storage, Restart bool
	After            [10]byte // the value of O2CB_FENCE_AFTER
	Files            [32]byte // a bit for each node that has a fence file
	Notify           bool     // O2CB_NOTIFY is set; its value may be secret
	Watchdog         uint8    // the seconds of O2CB_WATCHDOG_FENCING plus 1
	Uncopied         settingSums
}

const fencingMagic = "o2cf"

// readFencing returns this node's value block. It is all zeros if the settings cannot be read.
func (q *Inquiry) readFencing() []byte {
	block := make([]byte, peers.RecordSize)
	s, _, _, err := settings.LoadMachine(q.Root)
	if err != nil {
		return block
	}
	f := fencing{
		Magic:   [4]byte([]byte(fencingMagic)),
		Storage: s.StorageFencing,
		Restart: s.FenceRestart,
		Notify:  s.Notify != "",
	}
	f.Watchdog = uint8(s.WatchdogFencing + 1)
	q.uncopied = s.Uncopied()
	f.Uncopied = sumsOf(q.uncopied)
	if copy(f.After[:], s.FenceAfter) == 0 {
		copy(f.After[:], settings.DefaultFenceAfter)
	}
	for _, n := range q.cluster.Nodes {
		if _, err := os.Stat(q.path(fencefile.Dir + "/" + n.Name)); err == nil {
			f.Files[n.Number/8] |= 1 << (n.Number % 8)
		}
	}
	_, _ = binary.Encode(block, binary.BigEndian, f) // it fits
	return block
}

// decodeFencing parses a value block. ok is false if it is empty or has another
// layout.
func decodeFencing(block []byte) (f fencing, ok bool) {
	_, err := binary.Decode(block, binary.BigEndian, &f)
	return f, err == nil && bytes.HasPrefix(block, []byte(fencingMagic))
}

func (f fencing) hasFile(node int) bool { return f.Files[node/8]&(1<<(node%8)) != 0 }

// compareFencing returns how the fencing of a peer differs. A peer that publishes none has no differences.
func (q *Inquiry) compareFencing(peer int, block []byte) (found []peers.Difference) {
	own, known := decodeFencing(q.fencing)
	theirs, published := decodeFencing(block)
	if !known || !published {
		return nil
	}
	add := func(setting, own, theirs string) {
		if own != theirs {
			found = append(found, peers.Difference{Setting: setting, Own: own, Theirs: theirs})
		}
	}
	add(settings.StorageFencing, strconv.FormatBool(own.Storage), strconv.FormatBool(theirs.Storage))
	add(settings.FenceAfter, unix.ByteSliceToString(own.After[:]), unix.ByteSliceToString(theirs.After[:]))
	add(settings.FenceRestart, strconv.FormatBool(own.Restart), strconv.FormatBool(theirs.Restart))
	add(settings.WatchdogFencing, settings.FormatWatchdog(int(own.Watchdog)-1), settings.FormatWatchdog(int(theirs.Watchdog)-1))
	words := map[bool]string{true: "present", false: "missing"}
	add(settings.Notify, words[own.Notify], words[theirs.Notify])
	found = append(found, theirs.Uncopied.differences(q.uncopied)...)
	for _, n := range q.cluster.Nodes {
		// A node does not need its own file.
		here, there := own.hasFile(n.Number), theirs.hasFile(n.Number)
		missingHere := !here && !n.Local
		missingThere := !there && n.Number != peer
		if missingHere || missingThere {
			add(fencefile.Dir+"/"+n.Name, words[here], words[there])
		}
	}
	return found
}
