// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"time"
)

const (
	inputBuffer = 64 << 10
	maxHeld     = 16 // replies that wait for more, to share a system call
)

// job is a request on its way from the socket to its reply.
type job struct {
	request
	payload *buffer // of a write, or for the reply to a read
	cost    int     // taken from the budget
	code    uint32  // of the reply
}

// transmit reads requests until the connection ends.
func (c *conn) transmit() error {
	in := bufio.NewReaderSize(c.stream, inputBuffer)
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
		if r.command == cmdWrite || r.command == cmdRead && j.code == 0 {
			j.cost = bufferSize(int(r.length))
		}
		if !c.server.budget.acquire(&c.account, j.cost) {
			return io.EOF
		}
		c.requests.Add(1)
		if j.cost > 0 {
			j.payload = getBuffer(int(r.length))
		}
		if r.command == cmdWrite {
			if _, err := io.ReadFull(in, j.payload.data); err != nil {
				c.retire(j)
				return err
			}
		}
		if c.start(j) {
			held = append(held, j)
		}
		if len(held) >= maxHeld || j.cost > copyLimit || !smallReadFollows(in) {
			c.reply(held...)
			held = held[:0]
		}
	}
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
		j.payload.release()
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
		if c.closed() || c.send(batch) != nil {
			c.close()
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
		data := j.payload.data
		if len(data) <= copyLimit && len(out) < 8*copyLimit {
			out = append(out, data...)
			continue
		}
		if _, err := (&net.Buffers{out, data}).WriteTo(c.stream); err != nil {
			return err
		}
		out = out[:0]
	}
	c.replies.scratch = out
	if len(out) == 0 {
		return nil
	}
	_, err := c.stream.Write(out)
	return err
}
