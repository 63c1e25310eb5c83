// SPDX-License-Identifier: Apache-2.0

// Package board shares state between the nodes of a cluster. It uses the value blocks of locks, so it needs neither a
// network port nor a file on a shared disk. It has three kinds of state:
//   - A note is a short text under a name, in memory only. [Write] writes it and [Read] reads it.
//   - A [Card] is a note with a node's status and configuration checksums. [Show] writes it and [Seek] reads it.
//   - A [DesiredState] is a group's level, and whether it is frozen. A [Store] replicates it to the disk of every node.
//
// A value block is a few bytes that the kernel's lock manager keeps with each lock. The holder of an exclusive lock can
// write it, and the holder of a shared lock can read it.
package board

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// MaxNote is the maximum size of a note in bytes.
const MaxNote = libo2dlm.MaxValue

// Write writes a note that all nodes can read. The note exists only in memory and can be lost when any node fails, so
// the writer should check it periodically and write it again.
func Write(ctx context.Context, d *libo2dlm.Domain, name, text string) error {
	h, err := d.Lock(ctx, name, libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	return errors.Join(h.SetValue([]byte(text)), h.Release())
}

// WriteFirst is like Write, but does not replace a different note. It reports whether it wrote the note.
func WriteFirst(ctx context.Context, d *libo2dlm.Domain, name, text string) (first bool, err error) {
	return WriteIf(ctx, d, name, text, func(there string) bool { return there == "" || there == text })
}

// WriteIf is a compare-and-set. It is like Write, but writes the note only if replaces returns true for the current note,
// which is "" for a missing note. It reports whether it wrote the note.
func WriteIf(
	ctx context.Context, d *libo2dlm.Domain, name, text string, replaces func(there string) bool,
) (written bool, err error) {
	h, err := d.Lock(ctx, name, libo2dlm.Exclusive)
	if err != nil {
		return false, err
	}
	defer h.Release()
	there, err := h.Value()
	err = ignoreLost(err)
	if err != nil || !replaces(string(there)) {
		return false, err
	}
	return true, h.SetValue([]byte(text))
}

// Read reads a note. A missing note reads as "".
func Read(ctx context.Context, d *libo2dlm.Domain, name string) (string, error) {
	h, err := d.Lock(ctx, name, libo2dlm.Shared)
	if err != nil {
		return "", err
	}
	text, err := h.Value()
	return string(text), errors.Join(ignoreLost(err), h.Release())
}

// ignoreLost treats a note that was lost with its node as empty.
func ignoreLost(err error) error {
	if errors.Is(err, libo2dlm.ErrValueLost) {
		return nil
	}
	return err
}

// Card is the information that a node publishes about itself.
type Card struct {
	Boot string // identifies the current boot

	// Short checksums of the configuration, which should be equal on all nodes.
	Table, Cluster, Settings string

	Answer, Known int       // the number of known connections that answer, and their total
	Time          time.Time // when the card was written, by the node's own clock, to the second
}

// sumSize is the length of a checksum in hex digits. Three of them must fit into one note.
const sumSize = 6

// Sum returns the checksum of a text, ignoring comments and spacing.
func Sum(text string) string {
	hash := sha256.New()
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			fmt.Fprintf(hash, "%q\n", words)
		}
	}
	return hex.EncodeToString(hash.Sum(nil))[:sumSize]
}

// Same reports whether two cards are equal, ignoring Time.
func (c Card) Same(other Card) bool {
	c.Time, other.Time = time.Time{}, time.Time{}
	return c == other
}

// encode returns the note for a card. A note is short, so the counts are limited to 99 and the time is in base 36.
func (c Card) encode() string {
	return fmt.Sprintf("%s %s %s %s %d/%d %s",
		c.Table, c.Cluster, c.Settings, c.Boot,
		min(c.Answer, 99), min(c.Known, 99), strconv.FormatInt(c.Time.Unix(), 36))
}

func decodeCard(text string) (c Card, ok bool) {
	var seconds string
	if _, err := fmt.Sscanf(text, "%s %s %s %s %d/%d %s", &c.Table, &c.Cluster,
		&c.Settings, &c.Boot, &c.Answer, &c.Known, &seconds); err != nil {
		return Card{}, false
	}
	unix, err := strconv.ParseInt(seconds, 36, 64)
	c.Time = time.Unix(unix, 0)
	return c, err == nil
}

func cardName(node string) string { return libo2dlm.Name("n." + node) }

// Show publishes a node's card to all other nodes.
func Show(ctx context.Context, d *libo2dlm.Domain, node string, c Card) error {
	return Write(ctx, d, cardName(node), c.encode())
}

// Seek reads a node's card and reports whether there is one. A node that has not joined since the cluster started has
// no card, and the card of a dead node may be lost.
func Seek(ctx context.Context, d *libo2dlm.Domain, node string) (c Card, there bool, err error) {
	text, err := Read(ctx, d, cardName(node))
	if err != nil || text == "" {
		return Card{}, false, err
	}
	c, there = decodeCard(text)
	return c, there, nil
}
