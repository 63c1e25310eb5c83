// SPDX-License-Identifier: Apache-2.0

// Package trust has the rule for files that root runs or obeys: the file and each folder above it
// belong to root, and no other user can write them.
//
// Check a file when it is used. The result then holds until root changes something, because only
// root can.
package trust

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/lazy"
)

// Check returns a *[Violation] if a user other than root can change what the path names. It returns
// nil in a process that does not run as root, which has no privilege to protect.
func Check(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return CheckBelow("/", path)
}

// CheckBelow is like [Check] for any user, and for a path in a tree that represents a machine. The
// path includes root. Unless root is "/", the tree may also belong to the current user.
func CheckBelow(root, path string) error {
	w := newWalk(root, path)
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return nil // the folder was removed, so nothing can be created in it
		}
		path = dir + "/" + path // not Join: ".." after a link must stay
	}
	if v := w.follow(path); v != nil {
		return v
	}
	return nil
}

// Violations applies [CheckBelow] to the paths that are not empty, and returns one violation for each place.
func Violations(root string, paths ...string) (all []*Violation) {
	for _, path := range paths {
		if path == "" {
			continue
		}
		v, is := errors.AsType[*Violation](CheckBelow(root, path))
		if is && !slices.ContainsFunc(all, func(old *Violation) bool { return old.Place == v.Place }) {
			all = append(all, v)
		}
	}
	return all
}

// CheckAlone is like [CheckBelow], but ignores the folders and links on the way to an existing file or folder. It is for
// callers that refuse a violation there, and only warn of the others.
func CheckAlone(root, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("cannot check who may change %s: %v", path, errors.Unwrap(err))
	}
	w := newWalk(root, path)
	if v := cmp.Or(w.judge(path, info), w.judgeLast(path, info)); v != nil {
		v.Mode &^= fs.ModeSticky // the folder is ours, so the fix is chmod
		return v
	}
	return nil
}

const (
	othersWrite = 0o022 // the bits of the group also show what an ACL allows
	maxLinks    = 40    // the kernel's limit
)

// walk resolves a path as the kernel does.
type walk struct {
	root, path string
	user       int // who is trusted besides root
}

func newWalk(root, path string) walk {
	w := walk{root: filepath.Clean(cmp.Or(root, "/")), path: path}
	if w.root != "/" {
		w.user = os.Geteuid()
	} else if info, err := os.Stat("/"); err == nil && inUserNamespace() {
		w.user = int(info.Sys().(*syscall.Stat_t).Uid) // the machine's root has another number here
	}
	return w
}

// inUserNamespace reports whether this process sees other numbers for users than the kernel has. See user_namespaces(7).
var inUserNamespace = sync.OnceValue(func() bool {
	text, err := os.ReadFile("/proc/self/uid_map")
	return err == nil && strings.Join(strings.Fields(string(text)), " ") != "0 0 4294967295"
})

// follow checks each folder and link on the way, and the last file. It ends at a name that is missing
// or hidden: the caller's own access reports that.
func (w walk) follow(path string) *Violation {
	dir, rest, links := "/", strings.Split(path, "/"), 0
	parent, err := os.Lstat(dir)
	if err != nil {
		return nil
	}
	if v := w.judge(dir, parent); v != nil {
		return v
	}
	for len(rest) > 0 && links <= maxLinks {
		place := filepath.Join(dir, rest[0]) // dir has no links, so ".." is exact
		rest = rest[1:]
		info, err := os.Lstat(place)
		if err != nil {
			break
		}
		if v := w.judge(place, info); v != nil {
			return v
		}
		if info.Mode().Type() != fs.ModeSymlink {
			dir, parent = place, info
			continue
		}
		target, err := os.Readlink(place)
		if err != nil {
			break
		}
		if links++; filepath.IsAbs(target) {
			dir = "/"
		}
		rest = append([]string{"."}, append(strings.Split(target, "/"), rest...)...)
	}
	return w.judgeLast(dir, parent)
}

// judgeLast refuses a path that ends in a sticky folder, or at a name that is missing there. Any user can add names to it.
func (w walk) judgeLast(place string, info fs.FileInfo) *Violation {
	if info.IsDir() && w.isWritable(place, info.Mode()) && !w.isAbove(place) {
		return w.violation(place, 0, info.Mode())
	}
	return nil
}

// judge applies the rule to one file. Others cannot replace root's entries in a sticky folder, and
// writing to a device such as /dev/null or to a socket does not change it.
func (w walk) judge(place string, info fs.FileInfo) *Violation {
	mode, owner := info.Mode(), int(info.Sys().(*syscall.Stat_t).Uid)
	switch {
	case w.isAbove(place):
		return nil
	case owner != 0 && owner != w.user:
		return w.violation(place, owner, mode)
	case w.isWritable(place, mode) && (mode.IsRegular() || mode.Type() == fs.ModeNamedPipe || mode.IsDir() && mode&fs.ModeSticky == 0):
		return w.violation(place, 0, mode)
	}
	return nil
}

// isWritable reports whether a mode lets others write. Ubuntu's logger needs its access to /var/log.
func (w walk) isWritable(place string, mode fs.FileMode) bool {
	return mode&0o002 != 0 || mode&othersWrite != 0 && place != filepath.Join(w.root, "var/log")
}

var systemFolder = lazy.Regexp(`^/(?:|etc(?:/default|/sysconfig|/hanfs|/ocfs2.*)?|s?bin|run|usr(?:/local)?(?:/s?bin|/lib)?|var(?:/lib(?:/clinit)?)?)$`)

func (w walk) violation(place string, owner int, mode fs.FileMode) *Violation {
	return &Violation{w.path, place, owner, mode, systemFolder().MatchString(filepath.Join("/", strings.TrimPrefix(place, w.root)))}
}

// isAbove reports whether a place is outside the machine's tree: its root, or a folder above it.
func (w walk) isAbove(place string) bool {
	return w.root != "/" && (place == "/" || strings.HasPrefix(w.root+"/", place+"/"))
}
