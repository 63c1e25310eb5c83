// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// Place contains and tracks the processes of a daemon.
type Place struct {
	Cgroup string // the parent directory of the runs' cgroups; empty if sessions are used
	dir    string // what the helpers write: process numbers and exit statuses
	own    string // the helper's program
	shared bool   // an earlier version may have put runs of another daemon into the same cgroup

	mu       sync.Mutex
	starting map[ID]*start
	stopping map[ID]*stop
}

// defaultMount is where cgroup2 is mounted on a system on which nobody has done it.
const defaultMount = "/sys/fs/cgroup"

// Sessions returns a Place that uses a session for each run, which needs neither root nor cgroup2.
// The helper is the program own, which must import this package. Helpers write to dir, which must
// exist.
func Sessions(dir, own string) *Place {
	return &Place{dir: dir, own: own, starting: make(map[ID]*start), stopping: make(map[ID]*stop)}
}

// Find is like Sessions, but uses a cgroup for each run. If a daemon was killed, earlier is the
// cgroup that it used. If there is no writable cgroup2, Find returns the reason together with a
// Place that uses sessions.
func Find(dir, own, earlier string) (*Place, error) {
	p := Sessions(dir, own)
	base, err := base()
	if err != nil {
		return p, err
	}
	return p, p.settle(base, earlier)
}

// settle chooses a cgroup below base for the runs, or goes on with an earlier one.
func (p *Place) settle(base, earlier string) error {
	name := folderOf(p.dir)
	if info, err := os.Stat(earlier); earlier != "" && err == nil && info.IsDir() {
		p.Cgroup, p.shared = earlier, filepath.Base(earlier) != name
		return nil
	}
	lines := filepath.Join(base, name)
	if err := os.MkdirAll(lines, 0o755); err != nil {
		return err
	}
	p.Cgroup = lines
	return nil
}

// systemDir is the dir of the system's own daemon.
const systemDir = "/run/clinit/runs"

// folderOf returns the name of the cgroup for a daemon that has its files in dir. Two daemons with
// one cgroup would end each other's processes.
func folderOf(dir string) string {
	const name = "lines"
	if path, err := filepath.Abs(dir); err == nil {
		dir = path
	}
	if path, err := filepath.EvalSymlinks(dir); err == nil {
		dir = path
	}
	if dir == systemDir || dir == "/var"+systemDir {
		return name
	}
	sum := sha256.Sum256([]byte(dir))
	return name + "-" + hex.EncodeToString(sum[:8])
}

// base returns the cgroup that is the daemon's to use: its own one when systemd has
// delegated it, which it leaves for a subgroup, else a new one.
func base() (string, error) {
	root, err := mounted()
	if err != nil {
		return "", err
	}
	own, err := ownCgroup("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	if !strings.HasSuffix(own, ".service") || os.Getenv("NOTIFY_SOCKET") == "" {
		return filepath.Join(root, "clinit"), nil
	}
	// No controller could be enabled beside a process.
	return filepath.Join(root, own), enter(filepath.Join(root, own, "daemon"))
}

func enter(cgroup string) error {
	if err := os.MkdirAll(cgroup, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(cgroup, "cgroup.procs"), []byte("0"), 0)
}

// mounted returns where cgroup2 is mounted, and mounts it if nobody has.
func mounted() (string, error) {
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("cgroup2"))
	if err != nil {
		return "", err
	}
	if len(mounts) > 0 {
		return mounts[0].Mountpoint, nil
	}
	if taken, err := mountinfo.Mounted(defaultMount); err == nil && taken {
		return "", fmt.Errorf("no cgroup2 is mounted, and %s is taken", defaultMount)
	}
	if err := unix.Mount("none", defaultMount, "cgroup2", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return "", fmt.Errorf("mount cgroup2 on %s: %w", defaultMount, err)
	}
	return defaultMount, nil
}

// ownCgroup reads the cgroup2 of a process, a path below the mount. cgroups(7).
func ownCgroup(file string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		if path, ok := strings.CutPrefix(line, "0::"); ok {
			return strings.TrimSuffix(path, "\n"), nil
		}
	}
	return "", errors.New("this kernel has no cgroup2")
}

// Sweep stops the processes in cgroups that belong to no known run, because their record was lost.
// It waits up to limit for them to exit, and returns the names of these cgroups.
func (p *Place) Sweep(known []ID, limit time.Duration) []string {
	p.tidy(known)
	if p.Cgroup == "" || p.shared {
		return nil
	}
	entries, err := os.ReadDir(p.Cgroup)
	if err != nil {
		return nil
	}
	var names []string
	var boxes []box
	for _, e := range entries {
		if !e.IsDir() || isKnown(e.Name(), known) {
			continue
		}
		b := cgroup(filepath.Join(p.Cgroup, e.Name()))
		if !b.remove() {
			names = append(names, e.Name())
			boxes = append(boxes, b)
			b.signal(unix.SIGTERM)
		}
	}
	began := time.Now()
	for _, b := range boxes {
		for !b.remove() && time.Since(began) < limit {
			if time.Since(began) > limit/2 {
				b.kill()
			}
			time.Sleep(shortPause)
		}
	}
	return names
}

// tidy removes the files of runs that are over.
func (p *Place) tidy(known []ID) {
	files, err := os.ReadDir(p.dir)
	if err != nil {
		return
	}
	for _, f := range files {
		if name := strings.TrimSuffix(f.Name(), filepath.Ext(f.Name())); !isKnown(name, known) {
			_ = os.Remove(filepath.Join(p.dir, f.Name()))
		}
	}
}

func isKnown(name string, known []ID) bool {
	return slices.ContainsFunc(known, func(id ID) bool { return name == id.String() })
}

// ID identifies a run on this machine.
type ID struct {
	Group, Tag string
	Number     uint64 // never reused
}

// String returns the name of the run's cgroup, such as "web.nginx.12".
func (id ID) String() string {
	const most = 80
	return safe(id.Group, most) + "." + safe(id.Tag, most) + "." + strconv.FormatUint(id.Number, 10)
}

// safe returns a name in characters that a folder can have, cut after so many bytes.
func safe(name string, most int) string {
	b := []byte(name)
	for i, c := range b {
		if !bytes.ContainsRune([]byte("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_@"), rune(c)) {
			b[i] = '_'
		}
	}
	return string(b[:min(len(b), most)])
}

func (p *Place) file(id ID, kind string) string {
	return filepath.Join(p.dir, id.String()+"."+kind)
}
