// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// This file is the transmission phase of a connection. One goroutine reads the requests in transmit. A request that
// has to wait for the disk gets a goroutine of its own, so replies can leave in any order.
//
// Each request takes its memory from the server's budget (memory.go). If the budget grants less than the request
// needs, the request runs "in parts", one chunk at a time.

// inputBuffer is the size in bytes of the buffer through which a connection reads its requests.
const inputBuffer = 64 << 10

// job is a request on its way from the socket to its reply.
type job struct {
	request
	data []byte // of a write, or for the reply to a read
	cost int    // bytes taken from the budget; 0 for a part, which borrows the buffer of the whole request
	code uint32 // the error code of the reply; 0 means success
	more bool   // this is a part of a write, and the last part will sync it
}

// transmit reads requests until the connection ends.
func (c *conn) transmit() error {
	c.input.source = c.stream
	in := bufio.NewReaderSize(&c.input, inputBuffer)
	disk := c.server.config.Disk
	var head [requestSize]byte
	var held []*job // jobs that have finished at once, and whose replies are not sent yet
	defer func() { c.releaseJobs(held...) }()
	for {
		if _, err := io.ReadFull(in, head[:]); err != nil {
			return err
		}
		c.lastActive.Store(time.Now().UnixNano())
		r, err := parseRequest(head[:])
		switch {
		case err != nil:
			return err
		case r.command == cmdDisconnect:
			return errDisconnect
		case r.command == cmdWrite && r.length > maxPayload:
			return fmt.Errorf("a write has %d bytes, and the limit is %d", r.length, maxPayload)
		}
		j := &job{request: r, code: r.check(c.size, disk.readOnly)}
		// size is the buffer that the request needs. A refused write needs one too, because its data must still be
		// taken from the stream.
		size := 0
		if r.command == cmdWrite || r.command == cmdRead && j.code == 0 {
			size = int(r.length)
		}
		granted, ok := c.server.budget.acquire(&c.account, size, r.command == cmdRead)
		if !ok {
			return io.EOF
		}
		c.requests.Add(1)
		j.cost, j.data = cost(granted), getBuffer(granted)
		if granted < size {
			if err := c.runInParts(j, in); err != nil {
				return err
			}
			continue
		}
		if r.command == cmdWrite {
			if _, err := io.ReadFull(in, j.data); err != nil {
				c.releaseJobs(j)
				return err
			}
		}
		if c.start(j) {
			held = append(held, j)
		}
		// Hold the replies back while small reads follow, so that they share a system call. The batch stays
		// within connReserve, because the next request must not wait for the memory of held replies.
		batchIsFull := len(held) >= connReserve/cost(copyLimit) || size > copyLimit
		if batchIsFull || !smallReadFollows(in) {
			c.reply(held...)
			held = held[:0]
		}
	}
}

// runInParts carries out and answers a read or a write that is larger than its buffer. The connection has no
// other request in flight. No lock is held while it waits for the client.
func (c *conn) runInParts(j *job, in io.Reader) error {
	defer c.releaseJobs(j)
	disk := c.server.config.Disk
	parts := func(yield func(*job) bool) {
		for done := uint32(0); done < j.length; done += chunk {
			n := min(j.length-done, chunk)
			part := &job{request: j.request, data: j.data[:n], more: done+n < j.length}
			part.offset = j.offset + uint64(done)
			part.length = n
			if !yield(part) {
				return
			}
		}
	}
	// The first pass writes the parts, or checks that they can be read. The reply has its error code before its
	// data, so a read needs a second pass to send the data.
	failuresBefore := disk.syncer.failureCount()
	for part := range parts {
		if j.command == cmdWrite {
			if _, err := io.ReadFull(in, part.data); err != nil {
				return err
			}
		}
		switch {
		case j.code != 0:
			// The request has failed already. The loop continues only to take the rest of a write from the stream.
			continue
		case j.command == cmdWrite:
			c.modify(part, disk.enqueue(part.request))
		default:
			c.read(part) // only for its error, which has to be sent before the data
		}
		j.code = part.code
	}
	if j.command == cmdWrite && j.code == 0 && disk.syncer.failureCount() != failuresBefore {
		j.code = errIO // the sync of another request has failed, and may have covered a part
	}
	if err := c.write(appendReply(nil, j.cookie, j.code)); err != nil || j.command == cmdWrite || j.code != 0 {
		return err
	}
	for part := range parts {
		c.read(part)
		if part.code != 0 {
			return errors.New("the disk has failed in the middle of a reply")
		}
		if err := c.write(part.data); err != nil {
			return err
		}
	}
	return nil
}

// smallReadFollows reports whether the next request has arrived already, and is a read of at most copyLimit bytes.
func smallReadFollows(in *bufio.Reader) bool {
	if in.Buffered() < requestSize {
		return false
	}
	head, _ := in.Peek(requestSize) // it is in the buffer
	r, err := parseRequest(head)
	return err == nil && r.command == cmdRead && r.length <= copyLimit
}

// releaseJobs frees the buffers of finished or dropped jobs, and returns their cost to the budget.
func (c *conn) releaseJobs(jobs ...*job) {
	cost := 0
	for _, j := range jobs {
		putBuffer(j.data)
		cost += j.cost
	}
	c.server.budget.release(&c.account, len(jobs), cost)
	c.requests.Add(-len(jobs))
}

// copyLimit is the largest payload that is copied behind its header instead of being sent from its buffer.
const copyLimit = 16 << 10

// replyQueue collects the replies that become ready while others are being sent.
type replyQueue struct {
	mu      sync.Mutex // guards pending and sending
	pending []*job
	sending bool   // a goroutine, the sender, is in the loop of reply
	scratch []byte // belongs to the sender
}

// reply sends the replies of jobs, or leaves them to the goroutine that is already sending.
func (c *conn) reply(jobs ...*job) {
	if len(jobs) == 0 {
		return
	}
	q := &c.replies
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending = append(q.pending, jobs...)
	if q.sending {
		return
	}
	q.sending = true
	if jobs[0].command != cmdRead {
		// A sync ends many writes at once. Their replies can join this one, and share its system call.
		q.mu.Unlock()
		runtime.Gosched()
		q.mu.Lock()
	}
	for len(q.pending) > 0 {
		batch := q.pending
		q.pending = nil
		q.mu.Unlock()
		if err := c.send(batch); err != nil {
			c.end(err)
		}
		c.releaseJobs(batch...)
		q.mu.Lock()
	}
	q.sending = false
}

// send writes a batch of replies with few system calls. It collects headers and small payloads in one buffer, and
// flushes that buffer together with each payload that it does not copy.
func (c *conn) send(batch []*job) error {
	out := c.replies.scratch[:0]
	for _, j := range batch {
		out = appendReply(out, j.cookie, j.code)
		if j.command != cmdRead || j.code != 0 {
			continue
		}
		data := j.data
		if len(data) <= copyLimit && len(out) < 8*copyLimit {
			out = append(out, data...)
			continue
		}
		if err := c.write(out, data); err != nil {
			return err
		}
		out = out[:0]
	}
	c.replies.scratch = out
	if len(out) == 0 {
		return nil
	}
	return c.write(out)
}

// write sends data to the client. It sends nothing on a closed connection: a request that was dropped still has the
// code 0, so its reply would report a success.
func (c *conn) write(data ...[]byte) error {
	if c.closed() {
		return net.ErrClosed
	}
	_, err := (*net.Buffers)(&data).WriteTo(c.stream)
	if err != nil && c.hungUp() && c.endsWithDisconnect() {
		return nil // the client need not wait for the replies, and its other requests still have to run
	}
	return err
}

// largeRequest is the size from which a read always gets a goroutine, and a write starts its own writeback.
// Smaller requests are faster in batches.
const largeRequest = 128 << 10

// start begins a request. If it has finished at once, the caller sends the reply. Otherwise a goroutine does.
func (c *conn) start(j *job) (finished bool) {
	disk := c.server.config.Disk
	switch {
	case j.code != 0: // the request is refused
		return true
	case j.command == cmdRead:
		if j.length < largeRequest && disk.readCached(j.data, int64(j.offset)) {
			return true
		}
		go func() {
			c.read(j)
			c.reply(j)
		}()
	case j.command == cmdFlush:
		go func() {
			j.code = c.server.diskResult(j.request, disk.flush())
			c.reply(j)
		}()
	default:
		// A write, trim or write-zeroes. It enters the queue before its goroutine starts, so that overlapping
		// requests keep the order of their arrival.
		extent := disk.enqueue(j.request)
		go func() {
			c.modify(j, extent)
			c.reply(j)
		}()
	}
	return false
}

// enterDisk waits until fewer than maxDiskCalls requests are in a system call, and takes a slot for the caller, who
// returns it with leaveDisk. It returns false without a slot if the connection was closed.
func (c *conn) enterDisk() bool {
	select {
	case c.server.diskSlots <- struct{}{}:
		return true
	case <-c.ctx.Done():
		return false
	}
}

func (c *conn) leaveDisk() { <-c.server.diskSlots }

// read runs a read, and sets j.code. If the connection closes while read waits for a slot, it drops the request.
func (c *conn) read(j *job) {
	if c.enterDisk() {
		j.code = c.server.diskResult(j.request, c.server.config.Disk.read(j.data, int64(j.offset)))
		c.leaveDisk()
	}
}

// modify runs a write, a trim or a write-zeroes, and sets j.code. extent is the request's entry in the range lock,
// which modify always unlocks. It drops a request only if the connection is closed, and no reply is sent then.
func (c *conn) modify(j *job, extent *span) {
	disk := c.server.config.Disk
	if !extent.wait(c.ctx.Done()) || !c.enterDisk() {
		disk.ranges.unlock(extent)
		return
	}
	if !c.beginWrite(j, extent) {
		c.leaveDisk()
		disk.ranges.unlock(extent)
		return
	}
	defer c.endWrite()
	failuresBefore := disk.syncer.failureCount()
	err := disk.apply(j)
	c.leaveDisk()
	if err == nil && failuresBefore != 0 && !disk.direct {
		// A sync of this disk has failed before, so a later sync that succeeds proves nothing (see Disk.verify).
		// Each change is therefore synced and read back, even with the option cache.
		j.code = c.server.diskResult(j.request, c.syncAndVerify(j, failuresBefore))
		disk.ranges.unlock(extent)
		return
	}
	disk.ranges.unlock(extent)
	if j.cost > 0 { // a part does not own its buffer
		putBuffer(j.data) // now, because a sync can hang for as long as the disk does
		j.data = nil
	}
	writeThrough := !disk.cache || j.flags&cmdFlagFUA != 0
	if err == nil && !j.more && writeThrough {
		err = disk.syncer.sync(failuresBefore)
	}
	j.code = c.server.diskResult(j.request, err)
}

// syncAndVerify makes a change durable and reads it back, except for a trim. The caller must still hold the lock on
// the range, because a newer write would look like a loss.
func (c *conn) syncAndVerify(j *job, failuresBefore uint64) error {
	disk := c.server.config.Disk
	if err := disk.syncer.sync(failuresBefore); err != nil || j.command == cmdTrim || !c.enterDisk() {
		return err
	}
	defer c.leaveDisk()
	return disk.verify(j.data, int64(j.offset), int64(j.length))
}

// beginWrite is the last check before a request changes the disk.
//
// A client that has hung up may have repeated the write on a newer connection since, or another node may have taken
// its place. Running the write now could overwrite newer data.
//
// The protocol demands that the requests before NBD_CMD_DISC are handled. But the kernel also sends that command
// when a disk is detached by force. So such a write is refused if another connection may have written to its range.
//
// If beginWrite returns true, the caller must call endWrite. If it returns false, it has either closed the
// connection or set j.code.
func (c *conn) beginWrite(j *job, extent *span) bool {
	hungUp := c.hungUp()
	if c.closed() || hungUp && !c.endsWithDisconnect() {
		c.close()
		return false
	}
	stale := hungUp && c.overwrittenAt(extent)
	if stale {
		c.server.log.printf("refused a write of %s, which has disconnected: another connection may have written newer data there", c.client)
	}
	if stale || c.gate != nil && !c.gate.BeginWrite() {
		j.code = errPerm
		return false
	}
	c.recordWrite(extent)
	return true
}

func (c *conn) endWrite() {
	if c.gate != nil {
		c.gate.EndWrite()
	}
}

// enqueue puts a request into the queue of the range lock. The range is widened to whole blocks, because the write
// of a partial block rewrites all of that block.
func (d *Disk) enqueue(r request) *span {
	return d.ranges.enqueue(d.alignOutward(int64(r.offset), int64(r.length)))
}

// apply makes the system calls of a write, a trim or a write-zeroes. It does not wait until the change is durable.
func (d *Disk) apply(j *job) error {
	at, length := int64(j.offset), int64(j.length)
	switch j.command {
	case cmdTrim:
		return d.trim(at, length)
	case cmdWriteZeroes:
		return d.zero(at, length, j.flags&cmdFlagNoHole != 0)
	}
	startWriteback := !d.cache && !d.direct && length >= largeRequest
	if err := d.write(j.data, at); err != nil || !startWriteback {
		return err
	}
	// The disk gets this data now, while the write waits for the running sync to end. Without a flag
	// that waits, the call does not consume the writeback error that the next sync has to report.
	if err := unix.SyncFileRange(d.fd, at, length, unix.SYNC_FILE_RANGE_WRITE); !unsupported(err) {
		return err
	}
	return nil
}
