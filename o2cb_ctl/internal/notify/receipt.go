// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// This file writes and reads receipts, which keep two nodes from sending the same message.

// A receipt says what the cluster's last message was about. It is the value block of this lock in the
// domain o2cb-peers, and has this layout:
//
//	bytes  0 to 15  the digest of the recipient and the shared problems
//	bytes 16 to 31  the digest of the recipient and the subjects of the events
//	byte  32        the count of messages (state.Count), including this one; at most 255
//	bytes 33 to 63  random, to distinguish two messages with the same content
const (
	receiptLock = "told"
	digestSize  = 16
	countOffset = 2 * digestSize
	lockTimeout = 5 * time.Second
)

// newReceipt returns the receipt for sending the pending changes to a recipient. See receiptLock for the layout.
func (s *state) newReceipt(to string) []byte {
	problems := sha256.Sum256(fmt.Appendf(nil, "%q %q", to, s.Last.Shared))
	events := sha256.Sum256(fmt.Appendf(nil, "%q %q", to, slices.Sorted(maps.Keys(s.Events))))
	return slices.Concat(problems[:digestSize], events[:digestSize],
		[]byte{byte(min(s.Count+1, 255))}, []byte(rand.Text()+rand.Text()))[:peers.RecordSize]
}

// coveredBy reports whether the message of a receipt included all pending changes.
func (s *state) coveredBy(receipt []byte, to string) bool {
	if len(s.Last.Own) > 0 && len(s.Last.Shared) == 0 {
		return false // that message was an all-clear
	}
	// Compare the digest of the events only if this node has events to report.
	size := digestSize
	if len(s.Events) > 0 {
		size += digestSize
	}
	// Another node cannot have reported a change of this node's own problems.
	return slices.Equal(s.Last.Own, s.Reported.Own) && bytes.HasPrefix(receipt, s.newReceipt(to)[:size])
}

// dropReportedCrash drops the event of this node's crash if the cluster has a receipt.
func (s *state) dropReportedCrash(exchange func(next []byte) []byte) {
	if s.Events[crashSubject] != "" && !dlmfs.IsBlank(exchange(nil)) {
		delete(s.Events, crashSubject)
	}
}

// dropReportedEvents drops the pending events if another node has just reported them. This cannot wait for
// this node's turn, because a later message may replace that receipt.
func (s *state) dropReportedEvents(to string, exchange func(next []byte) []byte) {
	if len(s.Events) == 0 || s.preliminary {
		return
	}
	if r := exchange(nil); len(r) > countOffset && !bytes.Equal(r, s.Receipt) && !bytes.Equal(r, s.CheckedReceipt) {
		s.CheckedReceipt = r
		if bytes.Equal(r[digestSize:countOffset], s.newReceipt(to)[digestSize:countOffset]) {
			s.Events = nil
		}
	}
}

// exchangeReceipt returns the cluster's receipt, and replaces it unless next is nil. It returns nil if the lock
// manager does not answer. It never joins the domain, and holds the lock only for a moment.
func exchangeReceipt(ctx context.Context, mount string, next []byte) []byte {
	ctx, stop := context.WithTimeout(ctx, lockTimeout)
	defer stop()
	receipt, err := patience.AbandonOnCancel(ctx, func() ([]byte, error) {
		held, err := (&operation.Runner{Root: "/"}).TakeLock(ctx, unix.LOCK_SH) // leaving the domain fails while a lock is open
		if err != nil {
			return nil, err
		}
		defer held.Close()
		name, _ := unix.BytePtrFromString(filepath.Join(mount, peers.DomainName, receiptLock))
		fd, _, err := dlmfs.Take(unix.AT_FDCWD, name, unix.O_RDWR)
		if err != nil {
			return nil, err
		}
		defer unix.Close(fd)
		if next != nil {
			return next, dlmfs.WriteBlock(fd, next)
		}
		return dlmfs.ReadBlock(fd)
	})
	if err != nil {
		return nil
	}
	return receipt
}
