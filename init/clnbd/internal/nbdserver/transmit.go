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

const inputBuffer = 64 << 10

// job is a request on its way from the socket to its reply.
type job struct {
	request
	data []byte // of a write, or for the reply to a read
	cost int    // taken from the budget
	code uint32 // of the reply
	more bool   // this is a part of a write, and the last part will sync it
}

// transmit reads requests until the connection ends.
func (c *conn) transmit() error {
	c.input.source = c.stream
	in := bufio.NewReaderSize(&c.input, inputBuffer)
	disk := c.server.config.Disk
	var head [requestSize]byte
	var held []*job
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
		// Replies wait for more, to share a system call. The next request must not wait for their memory.
		if len(held) >= connReserve/cost(copyLimit) || size > copyLimit || !smallReadFollows(in) {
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
	mark := disk.syncer.failureCount()
	for part := range parts {
		if j.command == cmdWrite {
			if _, err := io.ReadFull(in, part.data); err != nil {
				return err
			}
		}
		switch {
		case j.code != 0:
			continue
		case j.command == cmdWrite:
			c.modify(part, disk.enqueue(part.request))
		default:
			c.read(part) // only for its error, which has to be sent before the data
		}
		j.code = part.code
	}
	if j.command == cmdWrite && j.code == 0 && disk.syncer.failureCount() != mark {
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

// smallReadFollows reports whether such a request has arrived already.
func smallReadFollows(in *bufio.Reader) bool {
	if in.Buffered() < requestSize {
		return false
	}
	head, _ := in.Peek(requestSize) // it is in the buffer
	r, err := parseRequest(head)
	return err == nil && r.command == cmdRead && r.length <= copyLimit
}

// releaseJobs frees what the jobs hold.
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
	mu      sync.Mutex
	pending []*job
	sending bool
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

// write sends nothing on a closed connection, because a request that was dropped has no error code.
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
	case j.code != 0, j.command == cmdRead && j.length < largeRequest && disk.readCached(j.data, int64(j.offset)):
		return true
	case j.command == cmdRead:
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
		extent := disk.enqueue(j.request)
		go func() {
			c.modify(j, extent)
			c.reply(j)
		}()
	}
	return false
}

// enterDisk waits for a slot. It returns false if the connection was closed.
func (c *conn) enterDisk() bool {
	select {
	case c.server.diskSlots <- struct{}{}:
		return true
	case <-c.ctx.Done():
		return false
	}
}

func (c *conn) leaveDisk() { <-c.server.diskSlots }

// read runs a read. If it drops the request, the connection is closed.
func (c *conn) read(j *job) {
	if c.enterDisk() {
		j.code = c.server.diskResult(j.request, c.server.config.Disk.read(j.data, int64(j.offset)))
		c.leaveDisk()
	}
}

// modify runs a write, a trim or a write-zeroes. If it drops the request, the connection is closed, and so
// no reply is sent.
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
	mark := disk.syncer.failureCount()
	err := disk.apply(j)
	c.leaveDisk()
	if err == nil && mark != 0 && !disk.direct { // once a sync has failed, also with the option cache
		j.code = c.server.diskResult(j.request, c.syncAndVerify(j, mark))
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
		err = disk.syncer.sync(mark)
	}
	j.code = c.server.diskResult(j.request, err)
}

// syncAndVerify needs the lock on the range, because a newer write would look like a loss.
func (c *conn) syncAndVerify(j *job, mark uint64) error {
	disk := c.server.config.Disk
	if err := disk.syncer.sync(mark); err != nil || j.command == cmdTrim || !c.enterDisk() {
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

func (d *Disk) enqueue(r request) *span {
	return d.ranges.enqueue(d.alignOutward(int64(r.offset), int64(r.length)))
}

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
