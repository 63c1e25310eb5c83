// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// target is what is known of a lock. A field is empty if it is not known.
type target struct {
	domain, name string
	gate         string // the name of the lock's gate, which identifies the lock even if name is unknown
}

// named returns the target of a lock whose name is known.
func named(domain, name string) target { return target{domain, name, dlmfs.Gate(name)} }

// mayBe reports whether two targets may be the same lock.
func (t target) mayBe(other target) bool {
	agree := func(a, b string) bool { return a == "" || b == "" || a == b }
	return agree(t.domain, other.domain) && agree(t.gate, other.gate)
}

// String returns the target as `lock "a" in domain "shop"`. A gate counts as its lock.
func (t target) String() string {
	if t.name == "" {
		return fmt.Sprintf("a lock in domain %q", t.domain)
	}
	return fmt.Sprintf("lock %q in domain %q", strings.TrimPrefix(t.name, dlmfs.GatePrefix), t.domain)
}

// readCall returns the lock and the flags of the openat(2) or unlinkat(2) in which a thread sleeps.
// byPath says that the call names no open directory. It returns zeros for any other call. See proc_pid_syscall(5).
func readCall(dir string) (lock target, flags uint64, byPath bool) {
	text, _ := smallfile.Read(filepath.Join(dir, "syscall")) // Sscanf then fails
	var call, dirFD, pathAddress uint64
	if _, err := fmt.Sscanf(text, "%d %v %v %v", &call, &dirFD, &pathAddress, &flags); err != nil {
		return target{}, 0, false
	}
	if call != unix.SYS_OPENAT && call != unix.SYS_UNLINKAT {
		return target{}, 0, false
	}
	byPath = int32(dirFD) == unix.AT_FDCWD
	path, ok := readString(dir, pathAddress)
	if !ok {
		return target{}, flags, byPath
	}
	// Resolve a relative path as the kernel does: from the open directory, or from the working directory.
	if !filepath.IsAbs(path) {
		link := "cwd"
		if !byPath {
			link = fmt.Sprint("fd/", int32(dirFD))
		}
		parent, err := os.Readlink(filepath.Join(dir, link))
		if err != nil {
			return target{}, flags, byPath
		}
		if path == "" {
			return cancelledTarget(dir, parent), flags, byPath
		}
		path = filepath.Join(parent, path)
	}
	return named(filepath.Base(filepath.Dir(path)), filepath.Base(path)), flags, byPath
}

// readString returns a path from the memory of a thread.
func readString(dir string, address uint64) (path string, ok bool) {
	memory, err := os.Open(filepath.Join(dir, "mem"))
	if err != nil {
		return "", false
	}
	defer memory.Close()
	text := make([]byte, unix.PathMax)
	n, _ := memory.ReadAt(text, int64(address)) // the mapping may end soon after the path
	return unix.ByteSliceToString(text[:n]), n > 0
}

// cancelledTarget returns the lock of a wait thread of libo2dlm whose request has timed out. libo2dlm erases the
// name of such a request, so the lock has to be found in another way. The thread has its own descriptor table. A
// gate that is open there, and not in the process's table, is the gate of the requested lock.
func cancelledTarget(dir, domainPath string) target {
	t := target{domain: filepath.Base(domainPath)}
	descriptors, _ := os.ReadDir(filepath.Join(dir, "fd")) // without them, only the domain is known
	for _, fd := range descriptors {
		path, _ := os.Readlink(filepath.Join(dir, "fd", fd.Name()))
		inProcess, _ := os.Readlink(filepath.Join(dir, "../../fd", fd.Name()))
		file, inDomain := strings.CutPrefix(path, domainPath+"/")
		isGate := inDomain && dlmfs.IsGate(file) && dlmfs.QueueOf(file) == ""
		if isGate && path != inProcess {
			t.gate = file
		}
	}
	// The gate of a long name contains only a hash, so the name stays unknown.
	if name, isShort := strings.CutPrefix(t.gate, dlmfs.GatePrefix); isShort {
		t.name = name
	}
	return t
}
