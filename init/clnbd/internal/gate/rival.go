// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/procfs"
)

// Two server lines can give the same disk. Each has its own gate, so a fence on one would not stop the clients
// of the other. The gates find each other by a shared lock on one byte of the disk. QEMU locks bytes below 300.
func markerLock(kind int16) *unix.Flock_t {
	return &unix.Flock_t{Type: kind, Whence: io.SeekStart, Start: 1 << 30, Len: 1}
}

const rivalRefusal = "a second server line gives the same disk writable, and its clients cannot be fenced; remove that line, or add -r to it"

// mark opens a disk and takes the shared lock.
func mark(resource string) (*os.File, error) {
	f, err := os.Open(resource)
	if err == nil {
		_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, markerLock(unix.F_RDLCK)) // a file system without locks is served too
	}
	return f, err
}

// hasRival reports whether another server has marked the disk. Any reader of the disk can take the same lock,
// or hide it behind a larger one. So root counts only the marks of its own processes that write to the disk.
func hasRival(marker *os.File) bool {
	probe := markerLock(unix.F_WRLCK)
	if unix.FcntlFlock(marker.Fd(), unix.F_OFD_GETLK, probe) != nil || probe.Type == unix.F_UNLCK {
		return false
	}
	text, _ := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", marker.Fd()))
	own, _, _ := procfs.ParseInfo(text)
	if os.Geteuid() != 0 || own.Range == "" { // it cannot examine the holders
		return probe.Type == unix.F_RDLCK && probe.Len == 1
	}
	servers := 0
	_ = procfs.New("/").Programs(context.Background(), func(p procfs.Program) {
		// The real user counts: a user's many files must not delay a fence, even in a set-user-ID program.
		if status, _ := os.ReadFile(p.Dir + "/status"); !bytes.Contains(status, []byte("\nUid:\t0\t")) {
			return
		}
		marks, writable := map[string]int{}, map[string]bool{}
		p.Descriptors(func(d procfs.Descriptor) {
			file := fmt.Sprint(d.Mount, d.Path)
			if d.Info.Range == own.Range {
				marks[file]++
			}
			writable[file] = writable[file] || d.Info.Flags&unix.O_ACCMODE == unix.O_RDWR
		})
		for file, count := range marks {
			if writable[file] { // a user can pass the lock to root's program, but cannot open the disk for writing
				servers += count
			}
		}
	})
	return servers > 1
}

const bypassRefusal = "nbd-server from before an upgrade still has clients, and they cannot be fenced; see clnbd status on the server"

// Share tells the gate that nbd-server has clients of the same disk. The disk cannot be reserved until exists
// returns false. Call it before the first Connect.
//
// It discards the stored keys. They are from before nbd-server took the disk over, so they would lock out
// each node that has booted since.
func (g *Gate) Share(exists func() bool) {
	var gone atomic.Bool
	g.bypassed = func() bool {
		if !gone.Load() && !exists() {
			gone.Store(true)
		}
		return !gone.Load()
	}
	if len(g.table.keys) == 0 {
		return
	}
	g.log.Warnf("storage fencing: discarding the keys in %s, because nbd-server has served the disk since", g.place.path)
	g.table = table{}
	if err := g.place.save(g.table); err != nil {
		g.log.Errorf("%v; remove %s", err, g.place.path)
	}
}

// refusal returns why the disk cannot be reserved, or "".
func (g *Gate) refusal() string {
	if g.place.refusal != "" {
		return g.place.refusal
	}
	if g.bypassed != nil && g.bypassed() {
		return bypassRefusal
	}
	if hasRival(g.marker) {
		return rivalRefusal
	}
	return ""
}

// Close releases the disk. Call it after the last session has ended.
func (g *Gate) Close() {
	_ = g.marker.Close() // it was only read, and may be nil
}
