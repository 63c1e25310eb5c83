// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockflag"
)

// eventPause lets events collect, so that a program that creates many locks does not wake the sweep for each.
const eventPause = 5 * time.Millisecond

// newDomainDelay outlasts the second join of a node that stops (dlmfs.HandOver). If the sweep had that directory open
// at its removal, the node would leave the domain only at the sweep's close, and the stop would not wait for that.
const newDomainDelay = 250 * time.Millisecond

// sweep is the state of Run. It learns of new files and of closes through inotify(7), which keeps nothing open.
type sweep struct {
	mount    string
	claimDir string
	events   int                // the descriptor of inotify
	domains  map[string]*domain // by name; only the goroutine of Run uses the map

	mu      sync.Mutex // guards watches
	watches map[int]target
}

// target is what one watch is about: the mount point, a domain, or a file in a domain.
type target struct {
	domain *domain // nil for the mount point
	file   string
}

// Run sweeps the dlmfs at a mount point, until ctx ends or it is unmounted. Meanwhile the programs of this node
// use flags. While a node is dead, a thread of this process can wait in the kernel until that is declared.
func Run(ctx context.Context, mount string) error { return run(ctx, mount, dlmfs.ClaimDir) }

func run(ctx context.Context, mount, claimDir string) error {
	var root unix.Stat_t
	if err := unix.Stat(mount, &root); err != nil {
		return fmt.Errorf("stat %s: %w", mount, err)
	}
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return os.NewSyscallError("inotify_init1", err)
	}
	events := os.NewFile(uintptr(fd), "inotify")
	s := &sweep{mount: mount, claimDir: claimDir, events: fd, domains: map[string]*domain{}, watches: map[int]target{}}
	defer s.close(events)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = events.SetReadDeadline(time.Unix(1, 0)) })
	if _, err := s.watch(mount, unix.IN_CREATE|unix.IN_DELETE, target{}); err != nil {
		return err
	}
	// The announcement may come before the first scan, because that finds each flag that is raised meanwhile.
	announcement, err := lockflag.Announce(claimDir, uint64(root.Dev))
	if err != nil {
		return err
	}
	defer announcement.Close()
	s.scan(ctx)
	for buffer := make([]byte, 64<<10); ; time.Sleep(eventPause) {
		n, err := events.Read(buffer)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if unmounted := s.dispatch(ctx, buffer[:n]); unmounted {
			return nil
		}
	}
}

// close ends the watches. The goroutine of a domain may outlive it, and must then not use the descriptor's number.
func (s *sweep) close(events *os.File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = -1
	events.Close()
}

// scan examines all domains.
func (s *sweep) scan(ctx context.Context) {
	entries, _ := os.ReadDir(s.mount) // it fails after an unmount, which is the next event
	for _, entry := range entries {
		s.addDomain(ctx, entry.Name(), 0)
	}
}

// addDomain examines all files of a domain, and from then on its new ones. It lists the domain after the delay.
func (s *sweep) addDomain(ctx context.Context, name string, delay time.Duration) {
	if !dlmfs.HasFlags(name) { // clinit's leases never pass on either
		return
	}
	s.dropDomain(name)
	ctx, stop := context.WithCancel(ctx)
	d := &domain{
		sweep: s,
		name:  name,
		path:  filepath.Join(s.mount, name),
		stop:  stop,
		wake:  make(chan struct{}, 1),
		due:   map[string]check{},
		watch: map[string]int{},
	}
	s.domains[name] = d
	go d.run(ctx, delay)
}

func (s *sweep) dropDomain(name string) {
	if d := s.domains[name]; d != nil {
		d.stop()
		delete(s.domains, name)
	}
}

// dispatch handles the events of one read. It reports whether dlmfs was unmounted.
func (s *sweep) dispatch(ctx context.Context, events []byte) (unmounted bool) {
	for len(events) >= unix.SizeofInotifyEvent {
		// The fields of struct inotify_event are wd, mask, cookie and len.
		watch := int(int32(binary.NativeEndian.Uint32(events)))
		mask := binary.NativeEndian.Uint32(events[4:])
		size := unix.SizeofInotifyEvent + int(binary.NativeEndian.Uint32(events[12:]))
		name := unix.ByteSliceToString(events[unix.SizeofInotifyEvent:size])
		events = events[size:]

		about, known := s.targetOf(watch, mask)
		switch {
		case mask&unix.IN_UNMOUNT != 0:
			return true
		case mask&unix.IN_Q_OVERFLOW != 0:
			s.scan(ctx)
		case !known || mask&unix.IN_IGNORED != 0:
		case about.domain == nil && mask&unix.IN_CREATE != 0:
			s.addDomain(ctx, name, newDomainDelay)
		case about.domain == nil:
			s.dropDomain(name)
		case about.file != "":
			about.domain.onClose(about.file)
		case mask&unix.IN_CREATE != 0:
			about.domain.onCreate(name)
		case name != "":
			about.domain.onTouch(name)
		}
	}
	return false
}

// watch starts to watch a path, or changes its watch.
func (s *sweep) watch(path string, mask uint32, about target) (int, error) {
	// The mutex keeps dispatch from getting an event before it knows the watch. The file's name is cached, so the
	// call does not wait for the directory.
	s.mu.Lock()
	defer s.mu.Unlock()
	watch, err := unix.InotifyAddWatch(s.events, path, mask)
	if err != nil {
		return 0, fmt.Errorf("watch %s: %w", path, err)
	}
	s.watches[watch] = about
	return watch, nil
}

// unwatch ends a watch, and discards its pending events.
func (s *sweep) unwatch(watch int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.watches, watch)
	_, _ = unix.InotifyRmWatch(s.events, uint32(watch)) // it may have ended by itself
}

// targetOf returns the target of an event's watch, and forgets a watch that has ended.
func (s *sweep) targetOf(watch int, mask uint32) (about target, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	about, known = s.watches[watch]
	if mask&unix.IN_IGNORED != 0 {
		delete(s.watches, watch)
	}
	return about, known
}
