// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mount is an entry of the mount table of some namespace.
type Mount struct {
	Source, Target, Type string
	// Path is the mount point as the links of /proc/PID show it to this process. Target, in contrast, is relative
	// to the root directory of the process whose table was read.
	Path       string
	Root       string   // the mounted directory of the file system; "/" for all of it
	ID, Parent int      // unique among all namespaces
	Device     string   // "8:1"
	Options    []string // the file system's options
	ReadOnly   bool     // applies to this mount; the file system has its own "ro" in Options
	// Namespace is the mount namespace, as NamespaceOf; empty for this process's.
	Namespace string
	PID       int // a process in that namespace; 0 for this one
}

// Mounts describes the mounts of all namespaces.
type Mounts struct {
	// Kept lists the mounts of the requested types, with this process's namespace first. It has
	// only the first 16 mounts of each file system in a namespace, because there may be 100,000.
	Kept   []Mount
	Unread []Unread          // the processes whose tables are missing
	listed set               // the IDs of all mounts, of any type
	ids    map[uint32]uint32 // maps the ID of each mount of the requested types to an index of Kept
	copies map[string]int    // how often a file system is mounted in a namespace
}

// Unread is a process whose mounts could not be read.
type Unread struct {
	PID     int
	Command string
	Err     error
}

// String returns the process and the reason.
func (u Unread) String() string {
	return fmt.Sprintf("the mounts of process %d (%s) cannot be read: %v", u.PID, u.Command, u.Err)
}

// Listed reports whether a mount is in one of the tables. One that is not was
// unmounted while in use (umount -l), or is the kernel's own.
func (m *Mounts) Listed(id int) bool { return m.listed.has(id) }

// ByID returns the kept mount with an ID. For a mount beyond the limit it returns another mount of
// the same file system in the same namespace. It returns nil for a file system of another type.
func (m *Mounts) ByID(id int) *Mount {
	if at, ok := m.ids[uint32(id)]; ok {
		return &m.Kept[at]
	}
	return nil
}

// maxCopies is how many mounts of one file system are kept for each namespace.
const maxCopies = 16

// keep adds a mount to Kept, unless it is known. Beyond maxCopies, it only maps the ID to the first kept mount of
// that file system.
func (m *Mounts) keep(one Mount) {
	if m.ids == nil {
		m.ids, m.copies = map[uint32]uint32{}, map[string]int{}
	}
	if _, known := m.ids[uint32(one.ID)]; known {
		return
	}
	key := one.Namespace + " " + one.Device
	if m.copies[key]++; m.copies[key] > maxCopies {
		isSameVolume := func(k Mount) bool { return k.Namespace == one.Namespace && k.Device == one.Device }
		m.ids[uint32(one.ID)] = uint32(slices.IndexFunc(m.Kept, isSameVolume))
		return
	}
	m.ids[uint32(one.ID)] = uint32(len(m.Kept))
	m.Kept = append(m.Kept, one)
}

// maxRoots limits the tables that are read of one namespace. A process sees only the mounts below its root
// directory. If no process sees the whole namespace, several tables are needed, and a user can create any number of
// roots.
const maxRoots = 8

// Mounts returns the mounts of these types in every mount namespace that has a process. Without
// privilege it sees only this process's namespace. It fails only if it cannot read this process's
// own mounts. See proc(5) and mount_namespaces(7).
func (f FS) Mounts(ctx context.Context, types ...string) (*Mounts, error) {
	all := &Mounts{}
	if err := f.table(view{}, types, all); err != nil {
		return nil, err
	}
	views, err := f.views(ctx)
	if err != nil {
		return nil, err
	}
	for _, v := range views {
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		err := f.table(v, types, all)
		// EINVAL means that the process has just exited: see mounts_open_common in fs/proc_namespace.c.
		if err != nil && !Gone(err) && !errors.Is(err, unix.EINVAL) {
			all.Unread = append(all.Unread, Unread{PID: v.pid, Command: Command(f.Process(v.pid)), Err: err})
		}
	}
	return all, nil
}

// Here returns the mounts of these types that this process sees, in the order of its table.
// Without types it returns all of them.
func (f FS) Here(types ...string) ([]Mount, error) { return f.MountsOf(0, types...) }

// MountsOf is like [FS.Here] for another process. Each Target is relative to the root directory of that process.
func (f FS) MountsOf(pid int, types ...string) (found []Mount, err error) {
	err = f.eachMount(pid, func(_ int, line []byte) error {
		if len(types) > 0 && !hasType(line, types) {
			return nil
		}
		m, err := parseMount(line)
		found = append(found, m)
		return err
	})
	return found, err
}

// view is what a process sees of the mounts: those of its namespace that are below
// its root directory, to which the table is relative.
type view struct {
	pid             int
	namespace, root string
}

// NamespaceOf returns the mount namespace of a process as Mount.Namespace does: empty for this
// process's own.
func (f FS) NamespaceOf(pid int) (string, error) {
	return f.namespaceOf(pid, f.ownNamespace())
}

func (f FS) ownNamespace() string {
	own, _ := os.Readlink(f.Path("proc/self/ns/mnt"))
	return own
}

func (f FS) namespaceOf(pid int, own string) (string, error) {
	namespace, err := os.Readlink(filepath.Join(f.Process(pid), "ns", "mnt"))
	if namespace == own {
		namespace = ""
	}
	return namespace, err
}

// views chooses the processes whose mount tables are to be read for the other namespaces. For each namespace, that
// is one process whose root is /. If there is none, it is up to maxRoots processes with the shortest roots.
func (f FS) views(ctx context.Context) ([]view, error) {
	byNamespace := map[string][]view{}
	var order []string
	own := f.ownNamespace()
	err := f.Each(ctx, func(pid int) {
		namespace, err := f.namespaceOf(pid, own)
		if err != nil || namespace == "" {
			return
		}
		root, err := os.Readlink(filepath.Join(f.Process(pid), "root"))
		seen := byNamespace[namespace]
		if err != nil || slices.ContainsFunc(seen, func(s view) bool { return s.root == root || s.root == "/" }) {
			return
		}
		if seen == nil {
			order = append(order, namespace)
		}
		seen = append(seen, view{pid: pid, namespace: namespace, root: root})
		slices.SortStableFunc(seen, func(a, b view) int { return len(a.root) - len(b.root) })
		if root == "/" {
			seen = seen[:1]
		}
		byNamespace[namespace] = seen[:min(len(seen), maxRoots)]
	})
	var all []view
	for _, namespace := range order {
		all = append(all, byNamespace[namespace]...)
	}
	return all, err
}

// table adds the mounts of a view to all. The zero view is that of this process.
func (f FS) table(v view, types []string, all *Mounts) error {
	return f.eachMount(v.pid, func(id int, line []byte) error {
		all.listed.add(id)
		if !hasType(line, types) {
			return nil
		}
		m, err := parseMount(line)
		if err != nil {
			return err
		}
		m.PID = v.pid
		m.Namespace = v.namespace
		m.Path = filepath.Join(v.root, m.Target)
		all.keep(m)
		return nil
	})
}

// eachMount calls do with each line of a process's mount table; pid is 0 for this one.
func (f FS) eachMount(pid int, do func(id int, line []byte) error) error {
	process := "self"
	if pid != 0 {
		process = strconv.Itoa(pid)
	}
	path := f.Path(filepath.Join("proc", process, "mountinfo"))
	var bad error
	err := Lines(path, func(line []byte) bool {
		id, ok := number(line)
		if !ok {
			bad = fmt.Errorf("%.100q is not a valid mount entry", line)
		} else {
			bad = do(id, line)
		}
		return bad == nil
	})
	if err != nil && f.Image() {
		return nil
	}
	if err == nil && bad != nil {
		err = fmt.Errorf("read %s: %w", path, bad)
	}
	return err
}

// maxChildren limits the result of Children. That is enough for a user who has to unmount them.
const maxChildren = 20

// Children returns the first 20 mounts that are directly on top of the given ones, as their
// namespaces see them.
func (f FS) Children(of []Mount) ([]Mount, error) {
	var found []Mount
	read := map[string]bool{}
	for _, o := range of {
		if read[o.Namespace] {
			continue
		}
		read[o.Namespace] = true
		err := f.eachMount(o.PID, func(_ int, line []byte) error {
			// The second field is the ID of the parent.
			parent, ok := number(line[bytes.IndexByte(line, ' ')+1:])
			isParent := func(m Mount) bool { return m.ID == parent }
			if !ok || len(found) == maxChildren || !slices.ContainsFunc(of, isParent) {
				return nil
			}
			m, err := parseMount(line)
			m.PID, m.Namespace = o.PID, o.Namespace
			found = append(found, m)
			return err
		})
		processGone := o.PID != 0 && (Gone(err) || errors.Is(err, unix.EINVAL))
		if err != nil && !processGone {
			return nil, err
		}
	}
	return found, nil
}

// separator precedes the type of the file system in a line of mountinfo.
var separator = []byte(" - ")

func hasType(line []byte, types []string) bool {
	_, rest, _ := bytes.Cut(line, separator)
	fstype, _, _ := bytes.Cut(rest, []byte(" "))
	return slices.ContainsFunc(types, func(t string) bool { return t == string(fstype) })
}

// parseMount parses a line of /proc/PID/mountinfo, proc_pid_mountinfo(5):
//
//	36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw,errors=continue
//
// An empty source leaves two spaces in a row.
func parseMount(line []byte) (Mount, error) {
	place, rest, ok := strings.Cut(string(line), string(separator))
	fields, kind := strings.Split(place, " "), strings.SplitN(rest, " ", 3)
	if !ok || len(fields) < 6 || len(kind) < 3 {
		return Mount{}, fmt.Errorf("%.100q is not a valid mount entry", line)
	}
	m := Mount{Device: fields[2], Root: Unescape(fields[3]), Target: Unescape(fields[4]),
		Type: kind[0], Source: Unescape(kind[1]), Options: strings.Split(kind[2], ","), ReadOnly: strings.HasPrefix(fields[5], "ro")}
	var err1, err2 error
	m.ID, err1 = strconv.Atoi(fields[0])
	m.Parent, err2 = strconv.Atoi(fields[1])
	return m, errors.Join(err1, err2)
}

// number returns the number that a text begins with.
func number(text []byte) (n int, ok bool) {
	for i, c := range text {
		if c < '0' || c > '9' {
			return n, i > 0
		}
		n = n*10 + int(c-'0')
		if n > math.MaxInt32 {
			return 0, false
		}
	}
	return n, len(text) > 0
}

// set is a bitmap of mount IDs. These are small, because the kernel assigns the lowest free one (mnt_alloc_id in
// fs/namespace.c).
type set []uint64

func (s *set) add(n int) {
	const most = 1 << 27 // 16 MiB; the kernel allows 100,000 mounts in a namespace
	if n >= most {
		return
	}
	if missing := n/64 + 1 - len(*s); missing > 0 {
		*s = append(*s, make([]uint64, missing)...)
	}
	(*s)[n/64] |= 1 << (n % 64)
}

func (s set) has(n int) bool { return n >= 0 && n/64 < len(s) && s[n/64]&(1<<(n%64)) != 0 }

// SameUsers reports whether a process is in the same user namespace as this one. A mount in another
// user namespace cannot be unmounted from outside (MNT_LOCKED in fs/namespace.c).
func (f FS) SameUsers(pid int) bool {
	own, err1 := os.Readlink(f.Path("proc/self/ns/user"))
	theirs, err2 := os.Readlink(filepath.Join(f.Process(pid), "ns", "user"))
	return err1 == nil && err2 == nil && own == theirs
}
