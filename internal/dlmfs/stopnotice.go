// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// A stopNotice tells the nodes that leave one domain at the same time about each other.
//
// A node that hands values over is outside their domain for seconds. Meanwhile a program can write a newer value, and
// the stop of a second node can lose that one too. The first node would then find a blank block, and restore its
// older value. So each stopping node writes a random stamp to a lock in a second domain, and stays in that domain until
// it is done. It restores values only if it has found no stamp there, and its own is still the last one.
//
// Only exclusive requests are made for that lock, so they need no gate.
type stopNotice struct {
	path   string   // of the second domain
	dir    *os.File // keeps that domain joined
	stamp  []byte
	second bool // another node's stamp was there first

	leave sync.Once
	left  chan struct{} // closed when this node has left the second domain
}

const (
	noticePrefix = "o2cb-stop-"
	noticeLock   = "stamp"
)

// noticePath returns the directory of the second domain for a domain's directory.
func noticePath(domain string) string {
	return filepath.Join(filepath.Dir(domain), hashedName(noticePrefix, filepath.Base(domain), MaxName))
}

// announceStop joins the second domain, and writes this node's stamp. After a success, the caller must call close.
func announceStop(domain string) (*stopNotice, error) {
	n := &stopNotice{path: noticePath(domain), stamp: make([]byte, BlockSize), left: make(chan struct{})}
	_, _ = rand.Read(n.stamp[1:]) // it never fails; the first byte keeps the stamp from looking like a frame
	if err := joinByPath(n.path); err != nil && err != unix.EEXIST {
		return nil, err
	}
	var err error
	if n.dir, err = os.Open(n.path); err != nil {
		return nil, err
	}
	err = n.withLock(func(fd int, block []byte) error {
		n.second = !IsBlank(block)
		return WriteBlock(fd, n.stamp)
	})
	if err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

// withLock waits for the lock of the stamp. Other nodes hold it only for a moment.
func (n *stopNotice) withLock(use func(fd int, block []byte) error) error {
	return withOpen(filepath.Join(n.path, noticeLock), unix.O_RDWR, use)
}

// isOnlyStop reports whether no other node has been stopping since announceStop. It costs no message while that is so.
func (n *stopNotice) isOnlyStop() bool {
	if n.second {
		return false
	}
	isLast := false
	_ = n.withLock(func(_ int, block []byte) error {
		isLast = bytes.Equal(block, n.stamp)
		return nil
	})
	return isLast
}

// startLeaving leaves the second domain in the background, because that takes four seconds.
func (n *stopNotice) startLeaving() {
	n.leave.Do(func() {
		_ = Leave(n.path) // after a failure it is an unused domain, which the next stop leaves
		go func() {
			_ = n.dir.Close() // the kernel leaves a removed domain at the last close
			close(n.left)
		}()
	})
}

// close leaves the second domain, and waits for that.
func (n *stopNotice) close() {
	n.startLeaving()
	<-n.left
}
