// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// The syncer answers each byte of its input with a byte, after it has watched and synced the volumes. It ends with its input.
const syncerName = "hanfs-sync"

// These are the answers of the syncer.
const (
	allWatched    = 0
	someUnwatched = 1 // the changes of a volume leave no events, so each batch of replies needs a sync
)

func init() { reexec.Register(syncerName, serveSyncs) }

func serveSyncs(args []string) error {
	config, err := parseConfig(args)
	if err != nil {
		return err
	}
	exported, err := openVolumes(config.Directories)
	if err != nil {
		return err
	}
	var crossmnt []string
	for _, dir := range config.Crossmnt {
		crossmnt = append(crossmnt, exports.RealPath(dir))
	}
	for {
		if _, err := os.Stdin.Read([]byte{0}); err != nil {
			return nil // the committer has ended
		}
		answer, err := syncAll(exported, crossmnt)
		if err != nil {
			return err
		}
		if _, err := os.Stdout.Write([]byte{answer}); err != nil {
			return err
		}
	}
}

// openVolumes opens one of the directories on each volume. They stay open, because to open one again could wait for a
// lock of a dead node.
func openVolumes(dirs []string) (volumes []int, err error) {
	seen := map[uint64]bool{}
	for _, dir := range dirs {
		fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY, 0)
		if err != nil {
			return nil, &os.PathError{Op: "open", Path: dir, Err: err}
		}
		var stat unix.Stat_t
		if err := unix.Fstat(fd, &stat); err != nil {
			return nil, &os.PathError{Op: "stat", Path: dir, Err: err}
		}
		device := uint64(stat.Dev) //nolint:unconvert // it has 32 bits on mips
		if seen[device] {
			_ = unix.Close(fd)
			continue
		}
		seen[device] = true
		volumes = append(volumes, fd)
	}
	return volumes, nil
}

// syncAll watches and syncs the exported volumes, and those that are now mounted below the directories in crossmnt. It
// returns the answer for the committer.
func syncAll(exported []int, crossmnt []string) (answer byte, err error) {
	answer = allWatched
	store := func(fd int) error {
		const group = 3 // the committer's fanotify group
		// Watch first. Otherwise a change between the two calls would have neither a sync nor an event.
		if watchVolume(group, fd) != nil {
			answer = someUnwatched
		}
		return syncVolume(fd)
	}
	for _, fd := range exported {
		if err := store(fd); err != nil {
			return 0, err
		}
	}
	below, err := VolumesBelow("/", crossmnt)
	if err != nil {
		return 0, err
	}
	for _, m := range below {
		// It does not stay open, so that it can be unmounted while the package is served.
		fd, err := unix.Open(m.Target, unix.O_RDONLY|unix.O_NONBLOCK, 0)
		if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
			continue // it was unmounted, or another mount hides it from the clients too
		}
		if err != nil {
			return 0, &os.PathError{Op: "open", Path: m.Target, Err: err}
		}
		if err := errors.Join(store(fd), unix.Close(fd)); err != nil {
			return 0, err
		}
	}
	return answer, nil
}

// VolumesBelow returns the OCFS2 mounts below some directories, whose paths have no links.
func VolumesBelow(root string, dirs []string) (below []procfs.Mount, err error) {
	if len(dirs) == 0 {
		return nil, nil
	}
	mounts, err := procfs.New(root).Here("ocfs2")
	for _, m := range mounts {
		for _, dir := range dirs {
			if m.Target != dir && procfs.Within(m.Target, dir) {
				below = append(below, m)
				break
			}
		}
	}
	return below, err
}

// syncVolume returns when the changes of a volume are on its disk. It fails only if the committer ends before that.
func syncVolume(fd int) error {
	if unix.Syncfs(fd) == nil {
		return nil
	}
	// Linux reports an error of the disk only once. If it has aborted the journal, the changes are lost, and yet the next
	// sync succeeds. So only a new change proves that the journal works. This one sets nothing but the ctime.
	for errors.Join(unix.Fchown(fd, -1, -1), unix.Fsync(fd), unix.Syncfs(fd)) != nil {
		if readable(time.Second, unix.Stdin) { // no request comes before the answer
			return errors.New(Name + " has ended while a volume fails")
		}
	}
	return nil
}

// syncer is the committer's connection to that process.
type syncer struct {
	requests   io.Writer
	answers    *os.File
	fd         int  // of answers
	watchesAll bool // as of the last answer
}

// startSyncer starts the syncer, which adds the volumes to a fanotify group. If that is nil, it can watch none.
func startSyncer(group *os.File, config Config) (*syncer, error) {
	answers, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd := reexec.Command(syncerName, config.Args()...)
	cmd.Stdout = theirs
	cmd.Stderr = os.Stderr
	cmd.ExtraFiles = []*os.File{group}
	requests, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	theirs.Close()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", syncerName, err)
	}
	return &syncer{requests: requests, answers: answers, fd: int(answers.Fd())}, nil
}

func (s *syncer) request() error {
	_, err := s.requests.Write([]byte{0})
	return err
}

// finished reports whether the syncer has answered. It does not wait.
func (s *syncer) finished() (bool, error) {
	if !readable(0, s.fd) {
		return false, nil
	}
	answer := []byte{0}
	if _, err := s.answers.Read(answer); err != nil {
		return false, errors.New(syncerName + " has ended")
	}
	s.watchesAll = answer[0] == allWatched
	return true, nil
}

// readable waits until one of the descriptors has input or has reached its end, and reports whether that happened within the limit.
func readable(limit time.Duration, fds ...int) bool {
	var polled []unix.PollFd
	for _, fd := range fds {
		polled = append(polled, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN})
	}
	deadline := time.Now().Add(limit)
	for {
		left := max(time.Until(deadline), 0)
		n, err := unix.Poll(polled, int(left.Milliseconds()))
		if !errors.Is(err, unix.EINTR) {
			return n > 0
		}
	}
}
