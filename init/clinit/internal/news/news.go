// SPDX-License-Identifier: Apache-2.0

// Package news notifies the daemons of a cluster of changes, so that an idle daemon reads one note instead of every
// group.
//
// The note has a sequence number and the topics of the latest notifications. A reader that has missed more
// notifications than the note holds has to read everything. So does a reader that finds another text in the note.
//
// A note is the value block of a cluster-wide lock: a short text that all nodes can read.
package news

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

const noteName = "=news"

// Topic is a hash of the name of what has changed. A collision costs a needless read.
type Topic uint16

// TopicOf returns the topic of a name.
func TopicOf(name string) Topic { return Topic(crc32.ChecksumIEEE([]byte(name))) }

// The note is a magic byte, the sequence number, and the topics with the latest one first.
const (
	magic     = 1 // the first byte, which tells the note from other text
	headSize  = 1 + 8
	topicSize = 2
	maxTopics = (board.MaxNote - headSize) / topicSize
)

// Notify tells all daemons to read some names again. Call it after the change is written.
func Notify(ctx context.Context, d *libo2dlm.Domain, names ...string) error {
	h, err := d.Lock(ctx, noteName, libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	was, _ := h.Value() // a note that is lost or unreadable begins a new sequence
	return errors.Join(h.SetValue([]byte(extend(string(was), names))), h.Release())
}

// extend returns the note after a notification for each name.
func extend(note string, names []string) string {
	sequence, topics, ok := decode(note)
	if !ok {
		sequence = rand.Uint64() // far from any that a reader remembers
	}
	for _, name := range names {
		topics = slices.Insert(topics[:min(len(topics), maxTopics-1)], 0, TopicOf(name))
	}
	block := binary.BigEndian.AppendUint64([]byte{magic}, sequence+uint64(len(names)))
	for _, t := range topics {
		block = binary.BigEndian.AppendUint16(block, uint16(t))
	}
	return string(block)
}

// decode parses the note. ok is false if the note is empty or damaged.
func decode(note string) (sequence uint64, topics []Topic, ok bool) {
	if len(note) < headSize || len(note) > board.MaxNote || note[0] != magic {
		return 0, nil, false
	}
	for rest := []byte(note[headSize:]); len(rest) >= topicSize; rest = rest[topicSize:] {
		topics = append(topics, Topic(binary.BigEndian.Uint16(rest)))
	}
	return binary.BigEndian.Uint64([]byte(note[1:])), topics, true
}

// Reader follows the notifications. The zero value has read none. It is not safe for concurrent use.
type Reader struct{ last string }

// Read returns the topics of the notifications since the last call. If missed is set, anything may have changed.
func (r *Reader) Read(ctx context.Context, d *libo2dlm.Domain) (topics []Topic, missed bool, err error) {
	note, err := board.Read(ctx, d, noteName)
	if err != nil {
		return nil, true, err
	}
	topics, missed = between(r.last, note)
	r.last = note
	return topics, missed, nil
}

// between returns the topics of the notifications between two versions of the note.
// missed is true if they cannot be determined: a version cannot be parsed, or the later one no longer has all of them.
func between(was, now string) (topics []Topic, missed bool) {
	if was == now {
		return nil, false
	}
	from, _, knew := decode(was)
	to, topics, knows := decode(now)
	advanced := knew && knows && to != from
	if !advanced || to-from > uint64(len(topics)) {
		return nil, true
	}
	return topics[:to-from], false
}
