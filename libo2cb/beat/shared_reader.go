// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// A Monitor reads all its regions through one child process. The parent writes a regionRequest as a line of JSON to
// the child, and the child replies with a regionAnswer of the same ID. Answers can arrive in any order.

const readRegionsJob = "o2cb_ctl read-regions"

func init() {
	reexec.Register(readRegionsJob, func([]string) error {
		debug.SetGCPercent(25) // by default, even a small process keeps 4 MiB of garbage
		serveRegions(os.Stdin, os.Stdout)
		return nil
	})
}

// regionRequest asks the child to read the blocks of one region.
type regionRequest struct {
	ID             int // identifies the sharedRegion
	Device, Region string
	Area           *cluster.Area // of the last answer; without it the superblock is read first
}

// regionAnswer is the child's reply to a regionRequest.
type regionAnswer struct {
	ID    int
	Area  *cluster.Area // nil after an error
	Slots []volume.Slot
	reexec.Failure

	at time.Time // when the answer arrived in the parent
}

// serveRegions answers each request on its own goroutine, so that a hung disk delays no other.
func serveRegions(in io.Reader, out io.Writer) {
	var writing sync.Mutex
	for requests := json.NewDecoder(in); ; {
		var r regionRequest
		if requests.Decode(&r) != nil {
			return
		}
		go func() {
			a, err := r.read()
			a.ID, a.Failure = r.ID, reexec.Describe(err)
			writing.Lock()
			defer writing.Unlock()
			_ = json.NewEncoder(out).Encode(a) // if the parent has gone, the requests end too
		}()
	}
}

func (r regionRequest) read() (a regionAnswer, err error) {
	var known *volume.Volume
	if r.Area != nil {
		known = &volume.Volume{UUID: r.Region, Area: *r.Area}
	}
	blocks, err := openBlocks(r.Device, r.Region, known)
	if err != nil {
		return a, err
	}
	defer blocks.Close()
	if a.Slots, err = blocks.Read(); err == nil {
		a.Area = &blocks.volume.Area
	}
	return a, err
}

// sharedReader reads any number of regions in one child process, which runs while a region is open. The zero value is ready for use.
type sharedReader struct {
	mu     sync.Mutex   // guards the fields below, and the regions of each child
	child  *sharedChild // nil if none runs
	lastID int
}

// sharedChild is a child process that runs serveRegions.
type sharedChild struct {
	process  *os.Process
	requests io.Writer
	ended    chan struct{}         // closed when the child's output has ended
	regions  map[int]*sharedRegion // the open regions, by ID
}

// sharedRegion is a blockSource. Like a [BlockReader], it has at most one pending request.
type sharedRegion struct {
	reader  *sharedReader
	child   *sharedChild
	request regionRequest
	answers chan regionAnswer
	pending bool
}

// open returns a reader for one region. It starts the child if none runs.
func (s *sharedReader) open(device, region string) (blockSource, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.child == nil {
		cmd := reexec.Command(readRegionsJob)
		cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Setpgid: true}
		requests, out, err := reexec.StartPiped(cmd)
		if err != nil {
			return nil, fmt.Errorf("heartbeat: start a reader: %w", err)
		}
		child := &sharedChild{cmd.Process, requests, make(chan struct{}), map[int]*sharedRegion{}}
		s.child = child
		go func() {
			s.deliver(child, out)
			_ = cmd.Wait() // the end of the output has already reported the exit
		}()
	}
	s.lastID++
	r := &sharedRegion{
		reader:  s,
		child:   s.child,
		request: regionRequest{ID: s.lastID, Device: device, Region: region},
		answers: make(chan regionAnswer, 1),
	}
	s.child.regions[s.lastID] = r
	return r, nil
}

// deliver passes the answers of a child to its regions, until the child ends.
func (s *sharedReader) deliver(child *sharedChild, out io.Reader) {
	defer close(child.ended)
	for answers, err := json.NewDecoder(out), error(nil); err == nil; {
		var a regionAnswer
		err = answers.Decode(&a)
		a.at = time.Now()
		s.mu.Lock()
		if err != nil {
			s.kill(child)
		} else if r := child.regions[a.ID]; r != nil {
			r.answers <- a // never blocks: the channel has room for the answer to the one pending request
		}
		s.mu.Unlock()
	}
}

// kill does not wait, because the child may hang in the kernel. The caller holds mu.
func (s *sharedReader) kill(child *sharedChild) {
	_ = child.process.Kill() // it may have ended
	if s.child == child {
		s.child = nil
	}
}

// Read is like [BlockReader.Read].
func (r *sharedRegion) Read(ctx context.Context) (Reading, error) {
	if !r.pending {
		r.pending = true
		_ = json.NewEncoder(r.child.requests).Encode(r.request) // it fails only if the child has ended
	}
	select {
	case a := <-r.answers:
		r.pending, r.request.Area = false, a.Area
		return Reading{Slots: a.Slots, At: a.at}, a.Err()
	case <-r.child.ended:
		return Reading{}, fmt.Errorf("heartbeat: %w", ErrReaderEnded)
	case <-ctx.Done():
		return Reading{}, ctx.Err()
	}
}

// Close closes the region, and kills the child if that was its last one.
func (r *sharedRegion) Close() {
	r.reader.mu.Lock()
	defer r.reader.mu.Unlock()
	delete(r.child.regions, r.request.ID)
	if len(r.child.regions) == 0 {
		r.reader.kill(r.child)
	}
}
