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
	defer func() { c.retire(held...) }()
	for {
		if _, err := io.ReadFull(in, head[:]); err != nil {
			return err
		}
		c.active.Store(time.Now().UnixNano())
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
				c.retire(j)
				return err
			}
		}
		if c.start(j) {
			held = append(held, j)
		}
		// Replies wait for more, to share a system call. The next request must not wait for their memory.
		if len(held) >= reserve/cost(copyLimit) || size > copyLimit || !smallReadFollows(in) {
			c.reply(held...)
			held = held[:0]
		}
	}
}

// runInParts carries out and answers a read or a write that is larger than its buffer. The connection has no
// other request in flight. No lock is held while it waits for the client.
func (c *conn) runInParts(j *job, in io.Reader) error {
	defer c.retire(j)
	disk := c.server.config.Disk
	parts := func(yield func(*job) bool) {
		for done := uint32(0); done < j.length; done += chunk {
			n := min(j.length-done, chunk)
			part := &job{request: j.request, data: j.data[:n], more: done+n < j.length}
			if part.offset, part.length = j.offset+uint64(done), n; !yield(part) {
				return
			}
		}
	}
	mark := disk.syncer.mark()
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
	if j.command == cmdWrite && j.code == 0 && disk.syncer.mark() != mark {
		j.code = errIO // the sync of another request has failed, and may have covered a part
	}
	if err := c.write(appendReply(nil, j.cookie, j.code)); err != nil || j.command == cmdWrite || j.code != 0 {
		return err
	}
	for part := range parts {
		if c.read(part); part.code != 0 {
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

// retire frees what the jobs hold.
func (c *conn) retire(jobs ...*job) {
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
		c.retire(batch...)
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
