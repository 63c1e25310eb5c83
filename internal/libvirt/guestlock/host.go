// SPDX-License-Identifier: Apache-2.0

package guestlock

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

const (
	// HookFile is the script that libvirt runs.
	HookFile = "/etc/libvirt/hooks/qemu.d/o2cb"
	// RunDir has a status file and a PID file for each running guest.
	RunDir = "/run/libvirt/qemu"
)

// Host is a machine that runs guests. None of its methods needs libvirtd to be running.
type Host struct{ root string }

// New returns the host whose files are below root, which is "/" for this machine. The root applies
// to the files of libvirt, the host name and the mount table, but not to images and processes.
func New(root string) Host { return Host{cmp.Or(root, "/")} }

func (h Host) path(parts ...string) string { return rootpath.Join(h.root, parts...) }

// Name returns the name under which this host appears in [Host.Hosts]: its host name without the domain.
func (h Host) Name() string {
	name, err := smallfile.Read(h.path("proc/sys/kernel/hostname"))
	if err != nil {
		name, _ = os.Hostname()
	}
	name, _, _ = strings.Cut(name, ".")
	return cmp.Or(strings.ReplaceAll(name, "/", "_"), "localhost")
}

// Path returns the file of an image. It is empty for a volume of an unknown pool, or of a pool without files.
func (h Host) Path(image Image) string {
	if image.File != "" {
		return image.File
	}
	// A file has only one of the two paths: the status file of an active pool has one more level than a definition.
	for _, dir := range []string{"run/libvirt/storage", "etc/libvirt/storage"} {
		var pool struct {
			Defined string `xml:"target>path"`
			Active  string `xml:"pool>target>path"`
		}
		text, err := os.ReadFile(h.path(dir, image.Pool+".xml"))
		if err == nil && decode(text, &pool) == nil && pool.Defined+pool.Active != "" {
			return filepath.Join(pool.Defined+pool.Active, image.Volume)
		}
	}
	return ""
}

// Process identifies a process, even after its PID has been reused.
type Process struct {
	PID   int
	Start string // its start time, as in procfs.Stat
}

// Dir returns the directory of the process in /proc.
func (p Process) Dir() string { return "/proc/" + strconv.Itoa(p.PID) }

// Alive reports whether any thread of the process remains. A thread can still write after the first one has exited.
//
// It is also true if /proc cannot be read, as for lack of memory. Otherwise a holder would release the locks of a guest
// that runs.
func (p Process) Alive() bool {
	stat, err := procfs.ReadStat(p.Dir())
	if err != nil {
		return !isGone(err)
	}
	if stat.Start != p.Start {
		return false
	}
	if stat.State != "Z" {
		return true
	}
	threads, err := os.ReadDir(p.Dir() + "/task")
	if err != nil {
		return !isGone(err)
	}
	return len(threads) > 1
}

// isGone reports whether an error from a process's folder in /proc proves that the process has exited.
func isGone(err error) bool { return errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ESRCH) }

// ReadPID returns the live process that a PID file names.
func ReadPID(path string) (Process, bool) {
	text, _ := smallfile.Read(path)
	pid, err := strconv.Atoi(text)
	if err != nil || pid <= 0 {
		return Process{}, false
	}
	p := Process{PID: pid}
	stat, err := procfs.ReadStat(p.Dir())
	if err != nil {
		return p, false
	}
	p.Start = stat.Start
	return p, p.Alive()
}

// Process returns the PID of the guest's QEMU on this host. QEMU also runs while the guest is
// paused, and on both hosts during a migration.
func (h Host) Process(name string) (pid int, running bool) {
	p, running := h.QEMU(name)
	return p.PID, running
}

// QEMU is like [Host.Process], for callers that watch the process.
func (h Host) QEMU(name string) (Process, bool) {
	p, alive := ReadPID(h.path(RunDir, name+".pid"))
	if !alive {
		return Process{}, false
	}
	// The file is stale if QEMU has exited while libvirtd was down.
	line, _ := os.ReadFile(p.Dir() + "/cmdline")
	// More options can follow the name after a comma. A comma within the name is doubled.
	_, rest, found := bytes.Cut(line, []byte("\x00guest="+strings.ReplaceAll(name, ",", ",,")))
	endsArgument := bytes.HasPrefix(rest, []byte{0})
	optionFollows := bytes.HasPrefix(rest, []byte(",")) && !bytes.HasPrefix(rest, []byte(",,"))
	if !found || !endsArgument && !optionFollows {
		return Process{}, false
	}
	return p, true
}

// Live is a guest that has a QEMU on this host.
type Live struct {
	Domain
	Migrating bool     // to this host or from it
	Running   bool     // it is not paused, and does not wait for its memory
	XML       []byte   // of the domain
	Scratch   []string // the files of a backup job, which can name an image as their backing file
	BlockJob  bool     // a block job runs, which may write to backing files
}

// Live reads libvirt's status file of a running guest, which includes disks that were attached later.
func (h Host) Live(name string) (Live, error) {
	path := h.path(RunDir, name+".xml")
	text, err := os.ReadFile(path)
	if err != nil {
		return Live{}, err
	}
	var status struct {
		Domain domainXML `xml:"domain"`
		Job    struct {
			Async string `xml:"async,attr"`
		} `xml:"job"`
	}
	var d Domain
	if err = decode(text, &status); err == nil {
		d, err = status.Domain.domain()
	}
	if err == nil && d.UUID == "" {
		err = errors.New("the guest has no <uuid>")
	}
	if err != nil {
		return Live{}, fmt.Errorf("read %s: %w", path, err)
	}
	root, _ := ParseElement(text) // it has just been decoded
	live := Live{
		Domain:    d,
		Migrating: strings.HasPrefix(status.Job.Async, "migration"),
		Running:   root.Attr("state") == "running",
		XML:       []byte(root.First("domain").String()),
	}
	for _, e := range root.All("backups/domainbackup/disks/disk/*") {
		if file := e.Attr("file"); file != "" {
			live.Scratch = append(live.Scratch, file)
		}
	}
	live.BlockJob = root.First("blockjobs/blockjob") != nil
	return live, nil
}

// HolderJob is the name of the process that holds a guest's locks. It must not change, because
// [Host.Enabled] recognizes a program with the hook by this text.
const HolderJob = "o2cb-guest keeper"

// Program returns the program that the hook's script runs, or "" if there is no script.
func (h Host) Program() string {
	text, _ := os.ReadFile(h.path(HookFile))
	_, rest, _ := strings.Cut(string(text), "\nprogram='")
	program, _, _ := strings.Cut(rest, "'\n")
	return strings.ReplaceAll(program, `'\''`, "'")
}

// Enabled reports whether libvirt on this host has the script, and its program has the hook.
// The script locks no guest if the program is missing, too old, or that of ocfs2-tools.
func (h Host) Enabled() bool { return executable(h.path(HookFile)) != nil && HasHook(h.Program()) }

// lastRead caches the answer of HasHook for the last file, because clinit asks periodically.
var lastRead struct {
	sync.Mutex
	file    os.FileInfo
	hasHook bool
}

// HasHook reports whether a program can handle libvirt's calls. It reads the file and does not run
// it, so the answer depends on no time limit.
func HasHook(program string) bool {
	file := executable(program)
	if file == nil {
		return false
	}
	if self, err := os.Stat(reexec.Program); err == nil && os.SameFile(file, self) {
		return true
	}
	lastRead.Lock()
	defer lastRead.Unlock()
	old := lastRead.file
	if !os.SameFile(file, old) || file.Size() != old.Size() || !file.ModTime().Equal(old.ModTime()) {
		code, err := os.ReadFile(program)
		if err != nil {
			return false
		}
		lastRead.file, lastRead.hasHook = file, bytes.Contains(code, []byte(HolderJob))
	}
	return lastRead.hasHook
}

// executable returns nil unless the path is an executable file.
func executable(path string) os.FileInfo {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
		return info
	}
	return nil
}
