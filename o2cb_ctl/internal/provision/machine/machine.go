// SPDX-License-Identifier: Apache-2.0

// Package machine is what "o2cb_ctl init" has each machine do: report what is there, and change what
// it is told to. It decides nothing. Each step looks at the machine and does what is missing, so it can
// be repeated after a failure at any point. "node add" and "node remove" use the same steps.
//
// Each exported method of [Machine] that steps.go lists is a step: package provision calls it on any node, with a
// question and an answer in JSON. The first step compares the versions, so the other steps can change in any release.
//
// The table is /etc/cltab, which defines the groups (services) that the daemon clinit runs. A volume is an OCFS2 file system.
package machine

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// Machine is the system on which steps run. The paths in questions and answers do not include its root.
type Machine struct {
	root    string                                         // "/", except in tests
	execute func(*exec.Cmd) ([]byte, error)                // runs a command and returns its standard output
	stat    func(path string, st *unix.Stat_t) error       // only root can make device nodes, so tests use files
	service func(name, action string) ([]string, error)    // returns the command that starts or stops a service
	admit   func(ctx context.Context, device string) error // returns why a volume must not be mounted
	sleep   func(time.Duration)

	inspect   func(device string) ([]fence.Disk, error) // reads the reservations of the disks below a device
	clearKeys func(ctx context.Context, device string, force bool) error
}

// Local returns the machine that runs this program.
func Local() *Machine { return Below("/") }

// Below is like Local, but the machine has its files below root. Tests use it.
func Below(root string) *Machine {
	return &Machine{root: root, execute: execute, stat: unix.Stat, service: daemon.Command, sleep: time.Sleep,
		admit: libo2cb.NewDryRun(libo2cb.Options{}).CheckHeartbeat, inspect: fence.Inspect, clearKeys: fence.Clear}
}

// execute runs a command. Its error includes the command's messages.
func execute(cmd *exec.Cmd) ([]byte, error) {
	var out, messages bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &messages
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s",
			strings.Join(cmd.Args, " "), err, strings.TrimSpace(out.String()+messages.String()))
	}
	return out.Bytes(), nil
}

func (m *Machine) output(ctx context.Context, words ...string) (string, error) {
	out, err := m.execute(exec.CommandContext(ctx, words[0], words[1:]...))
	return string(out), err
}

func (m *Machine) run(ctx context.Context, words ...string) error {
	_, err := m.output(ctx, words...)
	return err
}

func (m *Machine) manager() *libo2cb.Manager { return libo2cb.New(libo2cb.Options{Root: m.root}) }

// path returns a path of the machine with the root in front.
func (m *Machine) path(name string) string { return filepath.Join(m.root, name) }

// inside is the reverse of path.
func (m *Machine) inside(path string) string {
	return filepath.Join("/", strings.TrimPrefix(path, m.root))
}

// has reports whether a file exists on the machine.
func (m *Machine) has(name string) bool {
	_, err := os.Stat(m.path(name))
	return err == nil
}

func (m *Machine) hasSystemd() bool { return unitfile.HasSystemd(m.root) }

// isOnline reports whether the kernel has a cluster.
func (m *Machine) isOnline(name string) bool { return m.has("/sys/kernel/config/cluster/" + name) }

// real resolves the symbolic links in a path, as the mount table does. The end of the path need not exist.
func (m *Machine) real(name string) string {
	if resolved, err := filepath.EvalSymlinks(m.path(name)); err == nil {
		return m.inside(resolved)
	}
	if parent := filepath.Dir(name); parent != name {
		return filepath.Join(m.real(parent), filepath.Base(name))
	}
	return name
}

// number returns the device number of a disk, such as "8:17". It returns "" for any other path.
func (m *Machine) number(name string) string {
	var st unix.Stat_t
	if m.stat(m.path(name), &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return ""
	}
	return fmt.Sprintf("%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
}

// isMountOf reports whether a mount has the file system of a disk.
func (m *Machine) isMountOf(mount *procfs.Mount, disk string) bool {
	return mount.Device == m.number(disk)
}

// sameDisk reports whether two paths lead to one disk.
func (m *Machine) sameDisk(a, b string) bool {
	number := m.number(a)
	return number != "" && number == m.number(b)
}

// mounts returns the mount table. It does not include the mounts of other namespaces, such as containers.
func (m *Machine) mounts() ([]procfs.Mount, error) { return procfs.New(m.root).Here() }

// autofs is the type of an automount that has not been triggered.
const autofs = "autofs"

// topMount returns the topmost mount on a folder, or nil. It returns an automount only if nothing else is mounted
// there.
func (m *Machine) topMount(folder string) (top *procfs.Mount, err error) {
	mounts, err := m.mounts()
	folder = m.real(folder)
	for _, mount := range mounts {
		if mount.Target == folder && (top == nil || mount.Type != autofs) {
			top = &mount
		}
	}
	return top, err
}

// mountedOn is topMount, but an automount that has not been triggered does not count.
func (m *Machine) mountedOn(folder string) (*procfs.Mount, error) {
	top, err := m.topMount(folder)
	if top != nil && top.Type == autofs {
		top = nil
	}
	return top, err
}
