// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"fmt"
	"math/bits"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// This file limits the server's memory. The budget decides whether a request may have a buffer, and the pool,
// buffers, supplies that buffer.

// clnbd(8) promises 512 MiB for the process. Buffers take up to 352 MiB: maxMemory, maxDrained, the reserves, and a
// chunk for each call to the disk. The rest is for goroutines, the connections' own buffers and the garbage collector.
const (
	maxPayload   = 32 << 20  // of one read or write
	maxRequests  = 128       // in flight on one connection
	maxDiskCalls = 256       // each blocks a thread, and Go ends a process that has 10000
	maxMemory    = 192 << 20 // in flight on all connections
	// maxForReads leaves memory to the writes while clients do not take their replies. A write in parts needs a sync of its own.
	maxForReads = 128 << 20
	maxDrained  = 64 << 20 // read ahead from all clients that have hung up
	// connReserve is what a connection may have in flight even if the others have used up maxMemory. So clients
	// that do not read their replies cannot stall the heartbeats of the others.
	connReserve = 2 * chunk
	overhead    = 16 << 10 // of a request, mostly for the stack of its goroutine
)

// buffers keeps free buffers for reuse. They are outside Go's heap, which would grow to a multiple of their size.
var buffers struct {
	sync.Mutex
	free  [bits.UintSize][][]byte // indexed by sizeClass
	total int                     // the bytes of all buffers, free or in use
	timer *time.Timer             // returns the free ones to the kernel, so that an idle server is small
}

// sizeClass returns the base-2 logarithm of the size of a buffer for n bytes. That size is the next power of two,
// and at least a page.
func sizeClass(n int) int { return bits.Len(uint(max(n, os.Getpagesize()) - 1)) }

// allocate returns zeroes that are aligned for direct I/O. Like make, it ends the process if memory has run out.
func allocate(n int) []byte {
	b, err := unix.Mmap(-1, 0, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		panic(fmt.Errorf("allocate %d bytes: %w", n, err))
	}
	return b
}

// getBuffer returns n bytes with any content. Pass them to putBuffer after their last use.
func getBuffer(n int) []byte {
	if n == 0 {
		return nil
	}
	class := sizeClass(n)
	buffers.Lock()
	defer buffers.Unlock()
	if free := buffers.free[class]; len(free) > 0 {
		buffers.free[class] = free[:len(free)-1]
		return free[len(free)-1][:n]
	}
	buffers.total += 1 << class
	if buffers.total > maxMemory+maxConns*connReserve {
		// The pool is larger than all requests in flight can need, so release the free buffers of other sizes.
		freeBuffers()
	}
	if buffers.timer == nil {
		buffers.timer = time.AfterFunc(time.Minute, func() {
			buffers.Lock()
			defer buffers.Unlock()
			freeBuffers()
			if buffers.total > 0 {
				buffers.timer.Reset(time.Minute)
			} else {
				buffers.timer = nil
			}
		})
	}
	return allocate(1 << class)[:n]
}

// putBuffer returns a buffer from getBuffer to the pool. b may be nil.
func putBuffer(b []byte) {
	if b != nil {
		class := sizeClass(cap(b))
		buffers.Lock()
		defer buffers.Unlock()
		buffers.free[class] = append(buffers.free[class], b[:cap(b)])
	}
}

// freeBuffers returns the free buffers to the kernel. The caller holds the lock.
func freeBuffers() {
	for class, free := range buffers.free {
		for _, b := range free {
			_ = unix.Munmap(b) // it comes from Mmap
			buffers.total -= len(b)
		}
		buffers.free[class] = nil
	}
}

// cost returns the memory of a request with a buffer of n bytes.
func cost(n int) int { return 1<<sizeClass(n) + overhead }

// budget limits the requests in flight and their memory.
type budget struct {
	mu    sync.Mutex
	freed sync.Cond // signalled when memory is released or an account is closed
	used  int       // the sum over all accounts; guarded by mu
}

// account is one connection's part of the budget, whose mutex protects it.
type account struct {
	requests, used int // the requests in flight, and their cost in bytes
	closed         bool
}

// acquire waits until a request of n bytes fits, and returns the size of its buffer. That is only a chunk if the
// request would have to wait for other connections. ok is false if the account was closed.
//
// A connection gets no more than is left for the others, so busy connections share the memory evenly.
func (b *budget) acquire(a *account, n int, read bool) (granted int, ok bool) {
	limit := maxMemory
	if read {
		limit = maxForReads
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for !a.closed {
		switch {
		case a.requests < maxRequests && a.used+cost(n) <= max(limit-b.used, connReserve):
			a.requests++
			a.used += cost(n)
			b.used += cost(n)
			return n, true
		case a.requests == 0:
			// This connection has nothing in flight, so it could only wait for others. Ask for one chunk instead,
			// which always fits into connReserve.
			n = chunk
		default:
			b.freed.Wait()
		}
	}
	return 0, false
}

// release returns the memory of finished requests. n is the sum of their costs.
func (b *budget) release(a *account, requests, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a.requests -= requests
	a.used -= n
	b.used -= n
	b.freed.Broadcast()
}

// close cancels the account's waits.
func (b *budget) close(a *account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a.closed = true
	b.freed.Broadcast()
}
