// SPDX-License-Identifier: Apache-2.0

// Package procfs reads processes, their descriptors and their mounts from proc(5).
//
// Any user can create processes, so the names, paths and tables that this package reads are
// untrusted and can have any length. It reads them incrementally and keeps only what was requested.
// A process that exits or cannot be read never causes an error for the others.
package procfs

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

// FS is /proc of the system below a root directory.
type FS struct{ root string }

// New returns the /proc below root, which is "/" for this machine.
func New(root string) FS { return FS{root: root} }

// Path returns the full path of a file that is relative to the root.
func (f FS) Path(rel string) string { return filepath.Join(f.root, rel) }

// Own reports whether f shows the processes of this machine.
func (f FS) Own() bool { return f.root == "/" }

// Image reports whether the root is a folder in which no kernel runs: its proc, sys and dlm are missing or empty.
// An image has no processes and no mounts. This machine is never an image, even if its /proc is not mounted.
func (f FS) Image() bool {
	if f.Own() {
		return false
	}
	root, err := os.Stat(f.root)
	own, ownErr := os.Stat("/")
	if err != nil || ownErr != nil || os.SameFile(root, own) {
		return false
	}
	for _, dir := range []string{"proc", "sys", "dlm"} {
		entries, err := os.ReadDir(f.Path(dir))
		unreadable := err != nil && !errors.Is(err, fs.ErrNotExist)
		if unreadable || len(entries) > 0 {
			return false
		}
	}
	return true
}

// Process returns the directory of a process.
func (f FS) Process(pid int) string { return f.Path("proc/" + strconv.Itoa(pid)) }

// Pids returns the numbers of all processes, sorted.
func (f FS) Pids() ([]int, error) {
	var pids []int
	err := eachName(f.Path("proc"), func(name string) {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	})
	if err != nil && f.Image() {
		return nil, nil
	}
	slices.Sort(pids)
	return pids, err
}

// Each calls do with every process, in the order of their numbers, until ctx ends.
func (f FS) Each(ctx context.Context, do func(pid int)) error {
	pids, err := f.Pids()
	if err != nil {
		return err
	}
	for _, pid := range pids {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		do(pid)
	}
	return nil
}

// Gone reports whether an error means that a process has exited or is not accessible.
func Gone(err error) bool {
	exited := errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ESRCH)
	denied := errors.Is(err, unix.EACCES) || errors.Is(err, unix.EPERM)
	return exited || denied
}

// Command returns the name of the program of the process or thread in a directory.
// A process can set it to any 15 bytes. The name of a kernel thread can be longer.
func Command(dir string) string {
	name, err := head(filepath.Join(dir, "comm"))
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(name))
}

// maxField is how many bytes of each field of a long line are kept. A path has up to 4,096 bytes, and the kernel
// may escape each as four.
const maxField = 4 * 4096

// Lines calls do for each line of a file, without its line end, until do returns false. If a line
// does not fit in the buffer, its fields are truncated to 16 KiB. The line is valid until do
// returns.
func Lines(path string, do func(line []byte) bool) error {
	f, err := open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return eachLine(f, do)
}

func eachLine(r io.Reader, do func(line []byte) bool) error {
	b := bufio.NewReaderSize(r, 64<<10)
	for {
		line, err := b.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			line, err = shorten(b, line)
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if len(line) > 0 && !do(bytes.TrimSuffix(line, []byte("\n"))) {
			return nil
		}
		if err != nil { // io.EOF
			return nil
		}
	}
}

// shorten reads the rest of a line that has overflowed the buffer of b, and cuts each field to maxField. start is
// the part that was already read.
func shorten(b *bufio.Reader, start []byte) ([]byte, error) {
	var short []byte
	length := 0 // of the current field, which can span several chunks
	for chunk, err := start, error(bufio.ErrBufferFull); ; chunk, err = b.ReadSlice('\n') {
		for len(chunk) > 0 {
			end := bytes.IndexByte(chunk, ' ')
			field := chunk
			if end >= 0 {
				field = chunk[:end]
			}
			short = append(short, field[:min(len(field), max(0, maxField-length))]...)
			length += len(field)
			if end < 0 {
				break
			}
			short = append(short, ' ')
			length = 0
			chunk = chunk[end+1:]
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return short, err
		}
		if len(short) > 32*maxField { // no line of the kernel has so many fields
			return nil, fmt.Errorf("a line of more than %d bytes", len(short))
		}
	}
}

// FirstFields returns the unescaped first field of each line of a file. A missing file has none.
func (f FS) FirstFields(name string) ([]string, error) {
	var fields []string
	err := Lines(f.Path(name), func(line []byte) bool {
		if words := bytes.Fields(line); len(words) > 0 {
			fields = append(fields, Unescape(string(words[0])))
		}
		return true
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return fields, err
}

// Unescape decodes the kernel's escapes for white space in paths, such as "\040" (mangle_path in
// fs/seq_file.c).
func Unescape(text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' && i+4 <= len(text) {
			if n, err := strconv.ParseUint(text[i+1:i+4], 8, 8); err == nil {
				b.WriteByte(byte(n))
				i += 3
				continue
			}
		}
		b.WriteByte(text[i])
	}
	return b.String()
}

// Within reports whether a path is a directory or below it.
func Within(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, strings.TrimSuffix(dir, "/"))
	atEndOfName := rest == "" || rest[0] == '/' || strings.HasPrefix(rest, " (deleted)")
	return ok && atEndOfName
}

// Knows reports whether /proc/filesystems lists a file system type, or cannot be read. That file
// has one type per line, after "nodev" and a tab if it needs no device.
func (f FS) Knows(fstype string) bool {
	known := false
	err := Lines(f.Path("proc/filesystems"), func(line []byte) bool {
		fields := bytes.Fields(line)
		known = len(fields) > 0 && string(fields[len(fields)-1]) == fstype
		return !known
	})
	return err != nil || known
}

// SinceBoot returns this machine's uptime, including the time of a suspend. A step of the wall clock does not change it.
func SinceBoot() time.Duration { return linux.Clock(unix.CLOCK_BOOTTIME) }

// Stat is a part of /proc/PID/stat. proc_pid_stat(5).
type Stat struct {
	State   string // "D" in uninterruptible sleep, "Z" after exit
	Parent  int
	Session int
	Start   string // since boot, in clock ticks; with the pid it identifies a process

	threads int
	kernel  bool // it is a thread of the kernel
}

// kernelThread is PF_KTHREAD of include/linux/sched.h.
const kernelThread = 0x00200000

// ReadStat reads the file stat of the directory of a process or thread.
func ReadStat(dir string) (Stat, error) {
	path := filepath.Join(dir, "stat")
	text, err := head(path)
	if err != nil {
		return Stat{}, err
	}
	// Skip the name of the program, which is in parentheses and may contain anything. fields[0] is then field 3 of
	// proc_pid_stat(5).
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) < 20 {
		return Stat{}, fmt.Errorf("%s: %q is not as expected", path, text)
	}
	parent, err := strconv.Atoi(fields[1])
	if err != nil {
		return Stat{}, fmt.Errorf("%s: %w", path, err)
	}
	session, err := strconv.Atoi(fields[3])
	if err != nil {
		return Stat{}, fmt.Errorf("%s: %w", path, err)
	}
	// A field that is not a number counts as 0.
	flags, _ := strconv.ParseUint(fields[6], 10, 32)
	threads, _ := strconv.Atoi(fields[17])
	return Stat{
		State:   fields[0],
		Parent:  parent,
		Session: session,
		Start:   fields[19],
		threads: threads,
		kernel:  flags&kernelThread != 0,
	}, nil
}

// Sleeps returns how often the thread in a directory has gone to sleep, as text to compare with a later result. It
// returns "" if the thread has exited.
func Sleeps(dir string) string {
	return field(filepath.Join(dir, "status"), "voluntary_ctxt_switches:")
}

// Overload returns why this machine is overloaded now, or "". Unlike the load average, it does not count tasks that
// wait for a disk, because they may be a service that hangs.
func (f FS) Overload() string {
	var load, stalled float64
	var runnable int
	online, _ := filepath.Glob(f.Path("sys/devices/system/cpu/cpu*/topology")) // NumCPU has only those of this process
	text, _ := head(f.Path("proc/loadavg"))
	// Skip the three load averages. The next number is that of the runnable tasks.
	_, _ = fmt.Sscanf(string(text), "%f %f %f %d", &load, &load, &load, &runnable)
	if runnable > 4*max(len(online), runtime.NumCPU()) {
		return fmt.Sprintf("%d tasks compete for its processors", runnable)
	}
	text, _ = head(f.Path("proc/pressure/memory")) // not every kernel has it
	_, _ = fmt.Sscanf(string(text), "some avg10=%f", &stalled)
	if stalled >= 20 {
		return fmt.Sprintf("tasks wait for memory %.0f%% of the time", stalled)
	}
	return ""
}

// Stopped returns what has stopped a process: "signal", "debugger", "cgroup", or "" if it runs.
// resume is the shell command that lets it continue.
func (f FS) Stopped(pid int) (cause, resume string) {
	// A thread in uninterruptible sleep keeps the state D. So look at all threads, and at
	// cgroup.freeze instead of cgroup.events, which waits for that thread.
	mounts, _ := f.Here("cgroup2")
	// A cgroup is also frozen if one of its ancestors is.
	for dir := field(filepath.Join(f.Process(pid), "cgroup"), "0::"); len(mounts) > 0 && len(dir) > 1; dir = filepath.Dir(dir) {
		file := filepath.Join(mounts[0].Target, dir, "cgroup.freeze")
		if text, _ := head(f.Path(file)); string(text) == "1\n" {
			return "cgroup", thawCommand(file)
		}
	}
	for _, thread := range (Program{PID: pid, fs: f}).Threads() {
		switch s, _ := ReadStat(thread); s.State {
		case "T":
			return "signal", fmt.Sprint("kill -CONT ", pid)
		case "t":
			if tracer := field(filepath.Join(thread, "status"), "TracerPid:"); tracer != "" && tracer != "0" {
				// kill 0 would end the user's shell.
				return "debugger", "kill " + tracer
			}
		}
	}
	return "", ""
}

// field returns the rest of the first line of a file that has the prefix, or "".
func field(file, prefix string) string {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			return strings.TrimSpace(rest)
		}
	}
	return ""
}
