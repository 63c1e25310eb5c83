// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// parallel is how many nodes are queried at once. An unresponsive node must not delay the others,
// but each pending query costs a thread.
const parallel = 16

// Serve is the main function of the child process. It reads a Request from in and writes the
// results to out. It returns when it has finished or its time limit has passed. Kernel requests may
// still be pending then, and the process cannot exit until they complete.
//
// The lockFiles are the descriptors of the inherited lock files. Serve writes its PID to them and
// never closes them, because they must stay locked as long as the process exists.
func Serve(in io.Reader, out io.Writer, lockFiles ...int) error {
	// Finish the work even if the parent has exited.
	signal.Ignore(syscall.SIGPIPE)
	var r Request
	if err := json.NewDecoder(in).Decode(&r); err != nil {
		return fmt.Errorf("read the request: %w", err)
	}
	for _, fd := range lockFiles {
		notePID(fd)
	}
	s := &server{domain: newDomain(r.Mount), out: json.NewEncoder(out)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.serve(r)
	}()
	select {
	case <-done:
	case <-time.After(time.Duration(r.Patience) * time.Millisecond):
	}
	s.send(answer{Step: stepEnd})
	return nil
}

// notePID writes this process's ID into a lock file. Only messages use it, so errors are ignored.
// It avoids *os.File, whose finalizer would close the descriptor.
func notePID(fd int) {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return
	}
	if err := unix.Ftruncate(fd, 0); err == nil {
		_, _ = unix.Pwrite(fd, fmt.Appendln(nil, os.Getpid()), 0)
	}
}

// server serves one request.
type server struct {
	domain *domain

	// mu guards the fields below, so the answers of parallel reads do not mix.
	mu    sync.Mutex
	out   *json.Encoder
	ended bool // stepEnd was sent; nothing is written after it
}

func (s *server) serve(r Request) {
	if r.Leave {
		s.send(withError(answer{Step: stepLeave}, s.domain.leave()))
		return
	}
	err := s.domain.join()
	if err == nil && r.Fencing != nil {
		err = s.domain.write(fencingLock(r.Node), r.Fencing)
	}
	if err == nil && r.Mounts != nil {
		err = s.domain.write(mountsLock(r.Node), r.Mounts)
	}
	if err == nil && r.Record != nil {
		err = s.domain.publish(r.Node, r.Record)
	}
	s.send(withError(answer{Step: stepPublish}, err))
	if err == nil {
		s.readAll(r.Ask)
	}
}

func (s *server) readAll(nodes []int) {
	var all sync.WaitGroup
	turns := make(chan struct{}, parallel)
	for _, n := range nodes {
		turns <- struct{}{}
		if s.hasEnded() {
			break
		}
		all.Go(func() {
			defer func() { <-turns }()
			block, err := s.domain.read(n)
			a := answer{Step: stepRead, Node: n, Block: block, Absent: errors.Is(err, errAbsent)}
			if err == nil {
				a.Fencing, err = s.domain.fetch(fencingLock(n))
			}
			if err == nil {
				a.Mounts, err = s.domain.fetch(mountsLock(n))
			}
			s.send(withError(a, err))
		})
	}
	all.Wait()
}

// withError adds an error to an answer. An absent node is not an error.
func withError(a answer, err error) answer {
	if !a.Absent {
		a.Failure = reexec.Describe(err)
	}
	return a
}

// send writes an answer. It ignores an error, which means that the parent no longer reads.
func (s *server) send(a answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return
	}
	s.ended = a.Step == stepEnd
	_ = s.out.Encode(a)
}

func (s *server) hasEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended
}
