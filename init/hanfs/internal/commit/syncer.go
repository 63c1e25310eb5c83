// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// The syncer writes one byte when it watches the volumes. Then it answers each byte of its input with a byte, after
// it has synced them. It ends with its input.
const syncerName = "hanfs-sync"

func init() { reexec.Register(syncerName, syncVolumes) }

func syncVolumes(dirs []string) error {
	const group = 3 // the committer's fanotify group
	// The directories stay open, because to open one again could wait for a lock of a dead node.
	volumes := map[uint64]int{}
	for _, dir := range dirs {
		fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY, 0)
		if err != nil {
			return &os.PathError{Op: "open", Path: dir, Err: err}
		}
		var stat unix.Stat_t
		if err := errors.Join(unix.Fstat(fd, &stat), watchVolume(group, fd)); err != nil {
			return fmt.Errorf("watch %s: %w", dir, err)
		}
		device := uint64(stat.Dev) //nolint:unconvert // it has 32 bits on mips
		if _, known := volumes[device]; known {
			_ = unix.Close(fd)
			continue
		}
		volumes[device] = fd
	}
	for message := []byte{0}; ; {
		if _, err := os.Stdout.Write(message); err != nil {
			return err
		}
		if _, err := os.Stdin.Read(message); err != nil {
			return nil // the committer has ended
		}
		for _, fd := range volumes {
			// An answer after an error would release replies whose changes may be lost.
			for unix.Syncfs(fd) != nil {
				if readable(unix.Stdin, time.Second) {
					return nil // no request comes before the answer, so the committer has ended
				}
			}
		}
	}
}

// syncer is the committer's connection to that process.
type syncer struct {
	requests io.Writer
	answers  *os.File
}

// startSyncer returns when the volumes of dirs are watched by the fanotify group.
func startSyncer(group *os.File, dirs []string) (*syncer, error) {
	answers, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd := reexec.Command(syncerName, dirs...)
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
	s := &syncer{requests: requests, answers: answers}
	return s, s.readAnswer()
}

func (s *syncer) request() error {
	_, err := s.requests.Write([]byte{0})
	return err
}

// await reports whether the syncer has answered within the limit.
func (s *syncer) await(limit time.Duration) (finished bool, err error) {
	if !readable(int(s.answers.Fd()), limit) {
		return false, nil
	}
	return true, s.readAnswer()
}

func (s *syncer) readAnswer() error {
	if _, err := s.answers.Read([]byte{0}); err != nil {
		return errors.New(syncerName + " has ended")
	}
	return nil
}

// readable waits until a descriptor has input or has reached its end, and reports whether that happened within the limit.
func readable(fd int, limit time.Duration) bool {
	deadline := time.Now().Add(limit)
	for {
		left := max(time.Until(deadline), 0)
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(left.Milliseconds()))
		if !errors.Is(err, unix.EINTR) {
			return n > 0
		}
	}
}
