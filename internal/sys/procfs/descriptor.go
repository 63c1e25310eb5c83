// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// Program is a process that is not a kernel thread.
type Program struct {
	PID int
	// Dir is the directory with the process's files. If the first thread has exited before the
	// others, it is another thread's directory.
	Dir string

	fs    FS
	alone bool // it is known to have only one thread
}

// Programs calls do for every process that runs a program, in the order of their PIDs, until ctx
// ends. It skips kernel threads, which have no files and are the majority on an idle machine.
func (f FS) Programs(ctx context.Context, do func(p Program)) error {
	return f.Each(ctx, func(pid int) {
		p := Program{PID: pid, Dir: f.Process(pid), fs: f}
		switch s, err := ReadStat(p.Dir); {
		case err != nil:
			// Report the process anyway, without knowing its threads.
		case s.kernel:
			return
		case s.State == "Z": // its first thread has exited
			p.Dir = p.living()
		default:
			p.alone = s.threads == 1 && f.Own()
		}
		do(p)
	})
}

// living returns the directory of a thread that has not ended, or that of the process.
func (p Program) living() string {
	for _, thread := range p.Threads() {
		if s, err := ReadStat(thread); err == nil && s.State != "Z" && s.State != "X" {
			return thread
		}
	}
	return p.Dir
}

// Threads returns the directories of its threads.
func (p Program) Threads() (dirs []string) {
	tasks := filepath.Join(p.fs.Process(p.PID), "task")
	if p.alone {
		return []string{filepath.Join(tasks, strconv.Itoa(p.PID))}
	}
	_ = eachName(tasks, func(name string) { dirs = append(dirs, filepath.Join(tasks, name)) })
	return dirs
}

// Descriptor is an open file of a process that has a path.
type Descriptor struct {
	Link  string // its path below /proc
	Path  string // the link's target, including " (deleted)"
	Mount int    // the mount ID
	Info  Info
}

// Info holds the fdinfo of a descriptor. See proc_pid_fdinfo(5).
type Info struct {
	Flags uint64 // as for open(2)
	// The descriptor's flock(2) lock, if any. Reported since Linux 4.1.
	ReadLock, WriteLock bool
	// The file and the bytes of its open file description lock, if any, as "00:1e:437 0 EOF".
	Range string
}

// Place reports whether the descriptor was opened with O_PATH, and so keeps nothing open.
func (i Info) Place() bool { return i.Flags&unix.O_PATH != 0 }

// Descriptors calls do for each descriptor that has a path, including those in threads with their
// own descriptor table. It skips descriptors that are closed during the call. It does not access
// their file systems.
func (p Program) Descriptors(do func(Descriptor)) { p.DescriptorsTo(nil, do) }

// DescriptorsTo is like Descriptors, but only for the paths that wanted accepts. Nil accepts all. A
// skipped descriptor costs one system call instead of four.
func (p Program) DescriptorsTo(wanted func(path string) bool, do func(Descriptor)) {
	target := make([]byte, unix.PathMax) // proc(5) refuses longer paths
	for _, dir := range p.tables() {
		table, err := open(filepath.Join(dir, "fd"))
		if err != nil {
			continue
		}
		_ = table.eachName(func(name string) {
			n, err := patience.Uninterrupted(func() (int, error) { return unix.Readlinkat(int(table), name, target) })
			if err != nil || n == 0 || target[0] != '/' {
				return
			}
			path := string(target[:n])
			if wanted != nil && !wanted(path) {
				return
			}
			if info, mount, err := readInfo(filepath.Join(dir, "fdinfo", name)); err == nil {
				do(Descriptor{Link: filepath.Join(dir, "fd", name), Path: path, Mount: mount, Info: info})
			}
		})
		table.Close()
	}
}

// tables returns one directory below /proc for each descriptor table of the process. The first is the process's
// own. The others belong to threads with a private table, such as those in which libo2dlm waits for a lock.
func (p Program) tables() []string {
	all := []string{p.Dir}
	if p.alone || !p.fs.Own() {
		return all // below another root, the thread IDs mean nothing to this kernel
	}
	for _, own := range p.Threads() {
		tid, err := strconv.Atoi(filepath.Base(own))
		if err == nil && tid != p.PID && !shareFiles(p.PID, tid, p.Dir, own) {
			all = append(all, own)
		}
	}
	return all
}

// shareFiles reports whether the threads a and b have the same descriptor table. dirA and dirB are their
// directories in /proc. It asks kcmp(2) with KCMP_FILES. On a kernel without that call, tables with the same
// descriptor numbers count as the same.
func shareFiles(a, b int, dirA, dirB string) bool {
	const files = 2 // include/uapi/linux/kcmp.h
	order, _, errno := unix.Syscall6(unix.SYS_KCMP, uintptr(a), uintptr(b), files, 0, 0, 0)
	if errno == 0 {
		return order == 0
	}
	return slices.Equal(numbers(dirA), numbers(dirB))
}

// numbers returns the numbers of the descriptors in a table, sorted as texts.
func numbers(thread string) (all []string) {
	_ = eachName(filepath.Join(thread, "fd"), func(name string) { all = append(all, name) })
	slices.Sort(all)
	return all
}

// errNoMount says that a descriptor is on no mount.
var errNoMount = errors.New("no mnt_id")

// readInfo parses a file of /proc/PID/fdinfo, like ParseInfo. It reads only the beginning, which has all that
// applies to an ordinary file. For other kinds of descriptors, the text can have megabytes.
func readInfo(path string) (Info, int, error) {
	f, err := open(path)
	if err != nil {
		return Info{}, 0, err
	}
	defer f.Close()
	buf := make([]byte, 1024)
	n, err := f.Read(buf)
	if err != nil {
		return Info{}, 0, err
	}
	return ParseInfo(buf[:n])
}

// ParseInfo parses the text of fdinfo. It also returns the mount ID, which the kernel reports since
// Linux 3.15.
//
//	flags:	02500002
//	mnt_id:	35
//	lock:	1: FLOCK  ADVISORY  WRITE 758 00:1e:437 0 EOF
func ParseInfo(text []byte) (info Info, mount int, err error) {
	err = errNoMount // until the line mnt_id is found
	for line := range bytes.Lines(text) {
		name, value, _ := bytes.Cut(line, []byte(":"))
		switch string(name) {
		case "flags":
			flags, bad := strconv.ParseUint(string(bytes.TrimSpace(value)), 8, 64)
			if bad != nil {
				return Info{}, 0, bad
			}
			info.Flags = flags
		case "mnt_id":
			if mount, err = strconv.Atoi(string(bytes.TrimSpace(value))); err != nil {
				return Info{}, 0, err
			}
		case "lock":
			if fields := bytes.Fields(value); len(fields) > 3 && string(fields[1]) == "FLOCK" {
				info.WriteLock = info.WriteLock || string(fields[3]) == "WRITE"
				info.ReadLock = info.ReadLock || string(fields[3]) == "READ"
			} else if len(fields) > 5 && string(fields[1]) == "OFDLCK" {
				info.Range = string(bytes.Join(fields[5:], []byte(" ")))
			}
		}
	}
	if err != nil {
		return Info{}, 0, err
	}
	return info, mount, nil
}

// MountOf returns the ID of the mount to which a link of proc(5) leads. It uses O_PATH, which does
// not access the target's file system.
func MountOf(link string) (int, error) {
	fd, err := unix.Open(link, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	return MountOfFD(fd)
}

// MountOfFD returns the mount ID of a descriptor of this process.
func MountOfFD(fd int) (int, error) {
	_, id, err := readInfo("/proc/self/fdinfo/" + strconv.Itoa(fd)) // of this very process, whatever the root
	return id, err
}

// OnMagic reports whether a link of proc(5) leads to a file system with this magic number. If so, it returns the
// file, opened with O_PATH, and the caller must close it. The file system must be like dlmfs: no ordinary program
// can mount it, and its files have no handles.
//
// OnMagic calls statfs(2) only if name_to_handle_at(2) is unsupported, because other file systems may hang. One in
// user space can block for as long as its owner likes.
func OnMagic(link string, magic int64) (*os.File, bool) {
	fd, err := unix.Open(link, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, false
	}
	f := os.NewFile(uintptr(fd), link)
	var st unix.Statfs_t
	_, _, err = unix.NameToHandleAt(fd, "", unix.AT_EMPTY_PATH)
	if errors.Is(err, unix.EOPNOTSUPP) && unix.Fstatfs(fd, &st) == nil && uint32(st.Type) == uint32(magic) {
		return f, true
	}
	f.Close()
	return nil, false
}

// MappedDevices returns the devices, as in Mount.Device, from which a process has mapped files. The
// kernel blocks the call while the process changes its mappings, so it can hang with that process.
func MappedDevices(dir string) ([]string, error) {
	var devices []string
	last := ""
	err := Lines(filepath.Join(dir, "maps"), func(line []byte) bool {
		// Field 3 is the device, and field 5 is the path. Consecutive lines usually have the same device.
		fields := bytes.Fields(line[:min(len(line), 200)])
		if len(fields) < 6 || fields[5][0] != '/' || string(fields[3]) == last {
			return true
		}
		last = string(fields[3])
		if d := decimal(last); d != "" && !slices.Contains(devices, d) {
			devices = append(devices, d)
		}
		return true
	})
	return devices, err
}

// decimal converts a device number from the hexadecimal form of /proc/PID/maps, "08:01", to that of mountinfo,
// "8:1". It returns "" for any other text.
func decimal(device string) string {
	major, minor, _ := strings.Cut(device, ":")
	a, err := strconv.ParseUint(major, 16, 32)
	b, err2 := strconv.ParseUint(minor, 16, 32)
	if err != nil || err2 != nil {
		return ""
	}
	return fmt.Sprintf("%d:%d", a, b)
}

// SocketsWithFiles returns the sockets of a process in which unread messages carry descriptors, each as
// "socket:[INODE]". It skips descriptor numbers below lowest. Kernels before 5.6 show none.
// See unix_show_fdinfo in net/unix/af_unix.c.
func SocketsWithFiles(dir string, lowest int) (sockets []string) {
	_ = eachName(filepath.Join(dir, "fd"), func(name string) {
		if fd, err := strconv.Atoi(name); err != nil || fd < lowest {
			return
		}
		socket, _ := os.Readlink(filepath.Join(dir, "fd", name))
		if !strings.HasPrefix(socket, "socket:") || slices.Contains(sockets, socket) {
			return
		}
		info, _ := head(filepath.Join(dir, "fdinfo", name))
		if _, count, found := strings.Cut(string(info), "scm_fds: "); found && !strings.HasPrefix(count, "0") {
			sockets = append(sockets, socket)
		}
	})
	return sockets
}

// file is the descriptor of an open file of /proc. An os.File costs five more system calls, with which Go finds out
// that it cannot poll the file. That matters, because a search may open tens of thousands of files.
type file int

func open(path string) (file, error) {
	fd, err := patience.Uninterrupted(func() (int, error) { return unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0) })
	if err != nil {
		return -1, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return file(fd), nil
}

// Read implements io.Reader. It retries after a signal.
func (f file) Read(buf []byte) (int, error) {
	for {
		switch n, err := unix.Read(int(f), buf); {
		case n > 0:
			return n, nil
		case err == nil && len(buf) > 0:
			return 0, io.EOF
		case !errors.Is(err, unix.EINTR):
			return 0, err
		}
	}
}

func (f file) Close() { _ = unix.Close(int(f)) }

// head returns the first 4 KiB of a file, from a single read.
func head(path string) ([]byte, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	buf := make([]byte, 4096)
	n, err := f.Read(buf)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return buf[:n], err
}

// eachName calls do for each name in a directory. It does not hold all names in memory.
func eachName(path string, do func(name string)) error {
	f, err := open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.eachName(do)
}

func (f file) eachName(do func(name string)) error {
	buf := make([]byte, 8<<10)
	for {
		n, err := patience.Uninterrupted(func() (int, error) { return unix.ReadDirent(int(f), buf) })
		if n <= 0 || err != nil {
			return err
		}
		_, _, names := unix.ParseDirent(buf[:n], -1, nil)
		for _, name := range names {
			do(name)
		}
	}
}
