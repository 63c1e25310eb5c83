// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// FrameMagic is the first byte of a value block that libo2dlm has written.
const FrameMagic = 0xd1

// frameTokenAt is the offset of the fencing token in such a block.
const frameTokenAt = 8

// handOverLimit bounds each of the two passes over a domain's locks. A lock takes a few milliseconds.
const handOverLimit = 15 * time.Second

// HandOver is like Leave, but the other nodes keep the values of libo2dlm.
//
// When a node leaves, the kernel moves the locks that it masters to other nodes, and drops their
// values unless a remaining node has the lock (docs/kernel-faults.md, fault 10). So HandOver reads
// the values, leaves, joins again, and writes the lost ones to their new masters. The second
// leave moves none of these locks, and takes about four seconds like the first.
//
// No request waits for a holder, so a lock that another node has is skipped. The stack must be
// o2cb: with pcmk a refused request hangs.
func HandOver(domain string) error {
	var values map[string][]byte
	if err := leaveAfter(domain, func() { values = readValues(domain) }); err != nil || len(values) == 0 {
		return err
	}
	// EEXIST means that a program has joined first, such as a job of cron.
	if err := rejoin(domain); err != nil && err != unix.EEXIST {
		return nil // the heartbeat has stopped, and the other nodes have recovered the locks as after a crash
	}
	return leaveAfter(domain, func() { restoreValues(domain, values) })
}

// rejoin creates the domain with its usual mode, because it stays if a program starts to use it.
func rejoin(domain string) error {
	mount, err := os.Open(filepath.Dir(domain))
	if err != nil {
		return err
	}
	defer mount.Close()
	return MakeDomain(int(mount.Fd()), filepath.Base(domain))
}

// readValues returns the value blocks of the locks that no other node has exclusively, by name. It asks
// for the shared level, which needs no gate.
func readValues(domain string) map[string][]byte {
	values := map[string][]byte{}
	locks, _ := os.ReadDir(domain) // Leave reports the error
	deadline := time.Now().Add(handOverLimit)
	for _, l := range locks {
		if l.Name()[0] == '.' || time.Now().After(deadline) { // gates and other helper locks start with a dot
			continue
		}
		withBlock(filepath.Join(domain, l.Name()), unix.O_RDONLY, func(_ int, block []byte) {
			if block[0] == FrameMagic {
				values[l.Name()] = block
			}
		})
	}
	return values
}

// restoreValues writes the values that are lost. The node has just joined, so its
// requests convert nothing and need no gate.
func restoreValues(domain string, values map[string][]byte) {
	deadline := time.Now().Add(handOverLimit)
	for name, value := range values {
		if time.Now().After(deadline) {
			return
		}
		withBlock(filepath.Join(domain, name), unix.O_RDWR, func(fd int, block []byte) {
			if supersedes(value, block) {
				_ = WriteBlock(fd, value) // if that fails, the next holder finds the value lost
			}
		})
	}
}

// withBlock calls use with the value block of a lock, if this node gets it at once.
func withBlock(path string, access int, use func(fd int, block []byte)) {
	fd, _, err := Take(unix.AT_FDCWD, &append([]byte(path), 0)[0], access|unix.O_NONBLOCK)
	if err != nil {
		return
	}
	defer Close(fd)
	if block, err := ReadBlock(fd); err == nil {
		use(fd, block)
	}
}

// supersedes reports whether a saved frame should replace the current block: the block is lost, or another
// stopping node has restored a frame with an older token.
func supersedes(saved, current []byte) bool {
	token := func(frame []byte) uint64 { return binary.LittleEndian.Uint64(frame[frameTokenAt:]) }
	if IsBlank(current) {
		return true
	}
	hasToken := current[0] == FrameMagic && token(current) != 0
	return hasToken && token(current) < token(saved)
}

// IsBlank reports whether a value block has only zeros: it was never written, or its value is lost.
func IsBlank(block []byte) bool { return len(bytes.TrimLeft(block, "\x00")) == 0 }
