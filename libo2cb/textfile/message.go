// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// Error records a failed operation on a file.
type Error struct {
	Op   string // "read", "lock", "write", …
	Path string
	Err  error
	Mend string // the fix; may be empty
}

// Error returns operation, path, cause and fix in one line.
func (e *Error) Error() string {
	text := fmt.Sprintf("%s %s: %v", e.Op, e.Path, withoutPath(e.Err))
	if fix := cmp.Or(e.Mend, remedy(e.Path, e.Err)); fix != "" {
		text += ": " + fix
	}
	return text
}

// Unwrap returns the cause, so that errors.Is can match the errno.
func (e *Error) Unwrap() error { return e.Err }

// withoutPath strips the operation and the path from an error of package os, because Error prints
// its own.
func withoutPath(err error) error {
	switch e := err.(type) {
	case *fs.PathError:
		return e.Err
	case *os.LinkError:
		return e.Err
	}
	return err
}

// Errors that are wrapped in an *Error or returned by Resolve.
var (
	// ErrChanged means that the file has changed since it was read.
	ErrChanged = errors.New("the file has changed since it was read")
	// ErrLocked means that another program is editing the file and did not finish in time.
	ErrLocked = errors.New("another program is editing the file")
	// ErrNotRegular means that a path names a directory, a device, a FIFO or a socket.
	ErrNotRegular = errors.New("not a regular file")
	// ErrNoPath means that a path leads to a file without a path of its own, as the links in
	// /dev/fd and /proc/PID/fd can.
	ErrNoPath = errors.New("it leads to a file that has no path of its own")
)

// remedy returns the fix for an errno that concerns the disk or this process, and "" for other
// errors.
func remedy(path string, err error) string {
	switch {
	case errors.Is(err, unix.EROFS):
		return "make the disk writable (mount -o remount,rw " + mountPoint(path) + ")"
	case errors.Is(err, unix.ENOSPC):
		return "make room there (df " + mountPoint(path) + "; df -i " + mountPoint(path) + ")"
	case errors.Is(err, unix.EDQUOT):
		return "the quota of this user is used up there (quota -v)"
	case errors.Is(err, unix.EMFILE):
		return "raise the limit of this process (ulimit -n, or LimitNOFILE= of its unit)"
	case errors.Is(err, unix.ENFILE):
		return "raise the limit of this machine (sysctl fs.file-max)"
	case errors.Is(err, unix.EACCES) && os.Geteuid() != 0:
		return "run the command as root"
	}
	return ""
}

// mountPoint returns the mount point of the file system that contains path, which need not exist.
func mountPoint(path string) string {
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return filepath.Dir(path)
	}
	var here unix.Stat_t
	for unix.Stat(dir, &here) != nil && dir != "/" {
		dir = filepath.Dir(dir) // not there yet
	}
	for dir != "/" {
		var above unix.Stat_t
		if unix.Stat(filepath.Dir(dir), &above) != nil || above.Dev != here.Dev {
			return dir
		}
		dir = filepath.Dir(dir)
	}
	return dir
}

// Excerpt truncates a long text for use in a message.
func Excerpt(text string) string {
	most := 60
	if len(text) <= most {
		return text
	}
	for most > 0 && !utf8.RuneStart(text[most]) {
		most--
	}
	return text[:most] + "..."
}

// Quote returns an excerpt of a text between quotes, for a message.
func Quote(text string) string { return strconv.Quote(Excerpt(text)) }

// maxCandidates bounds the work for one suggestion, so that a hostile file
// cannot make it quadratic in its size.
const maxCandidates = 64

// Nearest returns the candidate that a misspelt word most likely means, or "" if none is similar.
func Nearest(word string, candidates []string) string {
	best, bestDistance := "", 3
	for _, c := range candidates[:min(len(candidates), maxCandidates)] {
		if len(c) > len(word)+2 || len(word) > len(c)+2 || len(word) > 64 {
			continue
		}
		if strings.EqualFold(c, word) {
			return c
		}
		if d := distance(word, c); d < bestDistance && 2*d < len(c) {
			best, bestDistance = c, d
		}
	}
	return best
}

// distance returns the edit distance between two words, in bytes. Swapping two adjacent bytes
// counts as one edit.
func distance(a, b string) int {
	above, row := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		next := make([]int, len(b)+1)
		next[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			next[j+1] = min(row[j]+cost, row[j+1]+1, next[j]+1)
			canSwap := i > 0 && j > 0
			if canSwap && a[i] == b[j-1] && a[i-1] == b[j] {
				next[j+1] = min(next[j+1], above[j-1]+1)
			}
		}
		above, row = row, next
	}
	return row[len(b)]
}
