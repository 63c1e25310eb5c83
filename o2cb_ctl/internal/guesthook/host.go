// SPDX-License-Identifier: Apache-2.0

// Package guesthook lets a libvirt guest with disks on OCFS2 run on one host at a time. Package guestlock describes
// the locks.
//
// libvirt calls [Host.Hook] through a script that [Host.Install] writes. The package uses these words:
//
//   - A holder is a process that holds the locks of one guest for as long as its QEMU runs. The hook starts it, and
//     sends it commands through a FIFO.
//   - A standby is a second process with the holder's open files. It takes over if the holder is killed.
//   - To adopt a guest is to start a holder for a guest that already runs.
//   - An image is a file with the data of a guest's disk, and a volume is a mounted OCFS2 file system.
//   - A daemon is libvirtd or virtqemud.
//
// A holder outlives an upgrade, so its commands and its files in /run must not change. Users know it as the keeper: that
// word stays in its process name "o2cb-guest keeper", in the file name keeper.go, in JSON fields and in messages.
package guesthook

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Host is a machine that runs guests. None of its methods needs libvirtd to be running.
type Host struct {
	guestlock.Host
	root string
}

// New returns the host whose files are below root, like [guestlock.New].
func New(root string) Host {
	root = cmp.Or(root, "/")
	if absolute, err := filepath.Abs(root); err == nil {
		root = absolute // jobs run in another directory
	}
	return Host{guestlock.New(root), root}
}

func (h Host) path(parts ...string) string { return rootpath.Join(h.root, parts...) }

// startTime returns when the guest's QEMU was started, or the current time if its PID file is missing.
func (h Host) startTime(name string) time.Time {
	if info, err := os.Stat(h.path(guestlock.RunDir, name+".pid")); err == nil {
		return info.ModTime()
	}
	return time.Now()
}

// daemons returns the running daemons of libvirt that can start guests.
func (h Host) daemons() (found []guestlock.Process) {
	for _, name := range []string{"libvirtd", "virtqemud"} {
		if p, alive := guestlock.ReadPID(h.path("run", name+".pid")); alive && procfs.Command(p.Dir()) == name {
			found = append(found, p)
		}
	}
	return found
}

// running returns the guests that have a QEMU on this host, sorted by name. It continues after an error.
func (h Host) running() (guests []guestlock.Live, err error) {
	entries, err := os.ReadDir(h.path(guestlock.RunDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		name, isPID := strings.CutSuffix(entry.Name(), ".pid")
		if !isPID {
			continue
		}
		if _, runs := h.QEMU(name); !runs {
			continue
		}
		if guest, failed := h.Live(name); failed == nil {
			guests = append(guests, guest)
		} else if !errors.Is(failed, fs.ErrNotExist) { // it is starting or stopping
			err = errors.Join(err, failed)
		}
	}
	return guests, err
}

// create opens a file below the volume's lock directory, and creates it and its directory if necessary.
func create(v guestlock.Volume, parts ...string) (*os.File, error) {
	if err := v.MakeDirectory(filepath.Join(parts[:len(parts)-1]...)); err != nil {
		return nil, err
	}
	return os.OpenFile(v.Path(parts...), os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW, 0o600)
}

// stateDir has these files for each guest:
//
//   - UUID.fifo carries the commands for its holder.
//   - UUID.json is the holder's report.
//   - UUID.ticket has the ticket of an incoming migration: see hook.go.
//   - UUID.restore and UUID.copy are hints at the kind of the next start: see hook.go.
//   - UUID.xml is the guest's XML after its QEMU has exited, with its final disks.
//   - UUID.tpm.* is its TPM at that time, if the holder has not copied it yet: see firmware.go.
const stateDir = "run/o2cb-libvirt"

// A holder reads commands of one byte from its FIFO, and ignores unknown ones. The FIFO has a
// reader for exactly as long as the guest has a holder.
const (
	cmdCheck   = 'c' // compare the locks with the guest's disks now
	cmdStarted = 's' // the guest runs
	cmdRelease = 'r' // exit as soon as the guest has no QEMU
	cmdQuit    = 'q' // exit now
)

// report is what a holder publishes in UUID.json.
type report struct {
	PID       int      `json:"pid"`                 // the holder's; 0 if there is no report
	Checks    int      `json:"checks"`              // increases with each comparison of locks and disks
	Images    []string `json:"images"`              // the writable images that it has locked
	Conflicts []string `json:"conflicts,omitempty"` // those that another guest or program uses too
	Problem   string   `json:"problem,omitempty"`   // why the guest is not protected; empty if it is
}

func (h Host) statePath(uuid, suffix string) string { return h.path(stateDir, uuid+suffix) }

// tell sends commands to the guest's holder, and reports whether there is one.
func (h Host) tell(uuid string, commands ...byte) bool {
	fd, err := unix.Open(h.statePath(uuid, ".fifo"), unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	if len(commands) > 0 {
		_, _ = unix.Write(fd, commands) // it fails only if the holder has just exited
	}
	return true
}

func (h Host) hasHolder(uuid string) bool { return h.tell(uuid) }

// stopHolder sends a command and waits until the holder has released its locks. It repeats the
// command, because a holder that is killed forgets it.
func (h Host) stopHolder(ctx context.Context, uuid string, command byte) error {
	for h.tell(uuid, command) {
		if err := patience.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// readReport returns the last report of the guest's holder, or an empty one.
func (h Host) readReport(uuid string) (r report) {
	if text, err := os.ReadFile(h.statePath(uuid, ".json")); err == nil {
		_ = json.Unmarshal(text, &r)
	}
	return r
}

var errHasHolder = errors.New("the guest already has a keeper on this host")

// becomeHolder makes this process the guest's only holder, and returns its FIFO. It fails with errHasHolder if the guest
// has one.
func (h Host) becomeHolder(uuid string) (*os.File, error) {
	if _, err := smallfile.MakeDirectory(h.path(stateDir)); err != nil {
		return nil, err
	}
	// The guard keeps two new holders from both passing the test below.
	guard, err := lockfile.Open(h.path(stateDir, "lock"))
	if err != nil {
		return nil, err
	}
	defer guard.Close()
	if err := lockfile.Wait(context.Background(), guard, unix.LOCK_EX); err != nil {
		return nil, err
	}
	if h.hasHolder(uuid) {
		return nil, errHasHolder
	}
	// A new FIFO cannot contain commands for an earlier holder.
	path := h.statePath(uuid, ".fifo")
	_ = os.Remove(path)
	_ = os.Remove(h.statePath(uuid, ".json"))
	_ = os.Remove(h.statePath(uuid, ".xml"))
	if err := unix.Mkfifo(path, 0o600); err != nil {
		return nil, &os.PathError{Op: "mkfifo", Path: path, Err: err}
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// startHolder starts a holder and waits until it has the locks, or has found that the guest needs none. If ctx ends
// first, a holder that adopts a running guest continues to try. Any other holder exits.
func (h Host) startHolder(ctx context.Context, d call, m mode) error {
	// Keep the holder from inheriting descriptors. The reader of an inherited pipe would wait for as long as the
	// guest runs.
	inherited, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range inherited {
		if fd, _ := strconv.Atoi(filepath.Base(link)); fd > 2 {
			unix.CloseOnExec(fd)
		}
	}
	definition, err := memoryFile(d)
	if err != nil {
		return undecided(err)
	}
	defer definition.Close()
	cmd := reexec.Command(holderJob, d.Name, string(m), h.root)
	cmd.Stdin = definition
	conn, _, err := reexec.Start(cmd)
	if err != nil {
		return undecided(fmt.Errorf("start the process that keeps the locks: %w", err))
	}
	defer conn.Close()
	answer, err := patience.AbandonOnCancel(ctx, func() (f reexec.Failure, err error) {
		if _, err = conn.Receive(&f); err != nil {
			err = undecided(fmt.Errorf("the process that keeps the locks has exited: %w", err))
		}
		return f, err
	})
	if err != nil {
		return err
	}
	return answer.Err(errHasHolder)
}

// memoryFile returns a file that contains a value as JSON. Unlike a pipe, it needs no writer that stays alive.
func memoryFile(value any) (*os.File, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	return smallfile.InMemory("guest", text)
}
