// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// Disks reads disks for one command, with one child process for each disk. A disk that hangs blocks only its own
// child. The children keep no disk open between two reads.
//
// In all methods, path is a block device or an image. If turn is not empty, the child locks that file during each
// read: see [TakeTurn].
//
// The zero value is ready for use, and is safe for concurrent use. The caller must close it.
type Disks struct {
	mu       sync.Mutex // guards the fields below
	children map[diskID]func() (*diskChild, error)
	closed   bool
}

// diskID is the same for all names of a disk.
type diskID struct {
	number uint64 // of a block device
	path   string // of anything else
}

func identify(path string) diskID {
	var stat unix.Stat_t
	if unix.Stat(path, &stat) == nil && stat.Mode&unix.S_IFMT == unix.S_IFBLK {
		return diskID{number: uint64(stat.Rdev)}
	}
	return diskID{path: path}
}

// Start starts the child of a disk, and waits until it accepts requests. It does not access the disk. The other
// methods start the child too, so Start is only for a caller whose time limit should not include the start.
func (d *Disks) Start(ctx context.Context, path string) error {
	_, err := d.askOnce(ctx, path, diskRequest{Kind: pingRequest})
	return err
}

// Usage reads the size and the used space of a volume. It waits for the disk until ctx ends.
func (d *Disks) Usage(ctx context.Context, path, turn string) (Usage, error) {
	a, err := d.askOnce(ctx, path, diskRequest{Kind: usageRequest, Turn: turn})
	return a.Usage, err
}

// Blocks returns a reader for the blocks of a region. Readers are independent of each other. Closing one leaves the
// child running.
func (d *Disks) Blocks(path, region, turn string) (*BlockReader, error) {
	s, err := d.open(path, diskRequest{Kind: blocksRequest, Region: region, Turn: turn})
	if err != nil {
		return nil, err
	}
	return &BlockReader{ask: s.ask, close: s.close}, nil
}

// Close kills the children without waiting for them.
func (d *Disks) Close() {
	d.mu.Lock()
	children := d.children
	d.children = nil
	d.closed = true
	d.mu.Unlock()
	for _, started := range children {
		if child, err := started(); err == nil {
			child.kill()
		}
	}
}

func (d *Disks) askOnce(ctx context.Context, path string, r diskRequest) (answer, error) {
	s, err := d.open(path, r)
	if err != nil {
		return answer{}, err
	}
	defer s.close()
	a, err := s.ask(ctx)
	if err != nil {
		return answer{}, err
	}
	return a, a.Err()
}

// open begins a session that repeats the request r. It starts the child of the disk at its first use.
func (d *Disks) open(path string, r diskRequest) (*session, error) {
	id := identify(path)
	d.mu.Lock()
	if d.closed { // an abandoned goroutine of the caller must not start a child that is never killed
		d.mu.Unlock()
		return nil, fmt.Errorf("heartbeat: %w", ErrReaderEnded)
	}
	if d.children == nil {
		d.children = map[diskID]func() (*diskChild, error){}
	}
	if d.children[id] == nil {
		d.children[id] = sync.OnceValues(func() (*diskChild, error) { return startDiskChild(path) })
	}
	started := d.children[id]
	d.mu.Unlock()
	child, err := started()
	if err != nil {
		return nil, fmt.Errorf("heartbeat: start a reader: %w", err)
	}
	return child.open(r), nil
}

// diskChild is a process that runs readBlocksJob.
type diskChild struct {
	process  *os.Process
	requests io.WriteCloser
	ended    chan struct{} // closed when its output has ended

	mu          sync.Mutex // guards the fields below
	sessions    map[int]*session
	lastSession int
}

func startDiskChild(path string) (*diskChild, error) {
	cmd := reexec.Command(readBlocksJob, path)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	requests, out, err := reexec.StartPiped(cmd)
	if err != nil {
		return nil, err
	}
	c := &diskChild{process: cmd.Process, requests: requests, ended: make(chan struct{}), sessions: map[int]*session{}}
	go func() {
		c.deliver(out)
		close(c.ended)
		c.kill()       // it may have written nonsense, and still run
		_ = cmd.Wait() // the end of the output has already reported the exit
	}()
	return c, nil
}

// deliver passes the answers to their sessions, until the output ends. It drops those for closed sessions.
func (c *diskChild) deliver(out io.Reader) {
	answers := json.NewDecoder(out)
	for {
		var a answer
		if answers.Decode(&a) != nil {
			return
		}
		a.at = time.Now()
		c.mu.Lock()
		s := c.sessions[a.Session]
		c.mu.Unlock()
		if s != nil {
			s.answers <- a // never blocks: the channel has room for the answer to the one pending request
		}
	}
}

// kill does not wait, because the process may hang in the kernel.
func (c *diskChild) kill() {
	_ = c.process.Kill() // it may have ended
	_ = c.requests.Close()
}

func (c *diskChild) open(r diskRequest) *session {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastSession++
	r.Session = c.lastSession
	s := &session{child: c, request: r, answers: make(chan answer, 1)}
	c.sessions[r.Session] = s
	return s
}

// session is a series of equal requests to a child. One goroutine owns it.
type session struct {
	child   *diskChild
	request diskRequest
	answers chan answer
	pending bool // ask has sent the request and has not returned its answer
}

// ask sends the request unless one is pending, and waits for the answer.
func (s *session) ask(ctx context.Context) (answer, error) {
	if !s.pending {
		s.pending = true
		// Encode makes one write, so the requests of two sessions do not mix. It fails only if the child has ended.
		_ = json.NewEncoder(s.child.requests).Encode(s.request)
	}
	select {
	case a := <-s.answers:
		s.pending = false
		return a, nil
	case <-s.child.ended:
		return answer{}, fmt.Errorf("heartbeat: %w", ErrReaderEnded)
	case <-ctx.Done():
		return answer{}, ctx.Err()
	}
}

func (s *session) close() {
	s.child.mu.Lock()
	defer s.child.mu.Unlock()
	delete(s.child.sessions, s.request.Session)
}
