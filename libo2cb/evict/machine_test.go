// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// firstID is above all process IDs of Linux, so no signal of a test reaches a real process.
// The IDs of mounts begin there too, and the mount points do not exist.
const firstID = 1 << 23

// dlmfsID is the ID of the mount of dlmfs on a machine.
const dlmfsID = firstID - 1

// machine is a node that consists of files, with a cluster that consists of variables. It reacts to the actions of Run:
// a process ends at SIGTERM, and a volume disappears at its unmount.
type machine struct {
	t       *testing.T
	root    string
	cluster *cluster.Cluster
	mounts  []string // the lines of the volumes in the mount table
	lastID  int
	locked  bool     // Run has called Cluster.Lock
	acts    []string // such as "unmount a"

	// react, if not nil, is called for each action. If it returns false, the action has no effect.
	react func(act string) bool
	// fault, if not nil, is called at each call of the cluster and at each listing of dlmfs, which then returns its error.
	fault func(call string) error
}

// newMachine returns an idle machine with a local heartbeat in the given regions.
func newMachine(t *testing.T, regions ...string) *machine {
	m := &machine{t: t, root: t.TempDir(), cluster: &cluster.Cluster{Name: "web"}, lastID: firstID}
	for _, name := range regions {
		m.cluster.Regions = append(m.cluster.Regions, cluster.Region{Name: name, Device: "sd" + name})
	}
	for _, dir := range []string{"dlm", "run/o2cb"} {
		fixture.Must(t, os.MkdirAll(filepath.Join(m.root, dir), 0o700))
	}
	m.writeStat(os.Getpid(), "S", 0)
	fixture.Link(t, m.root, map[string]string{
		"proc/self":                      strconv.Itoa(os.Getpid()),
		procFile(os.Getpid(), "ns/mnt"):  "mnt:[1]",
		procFile(os.Getpid(), "ns/user"): "user:[1]",
	})
	m.writeMounts()
	return m
}

func procFile(pid int, name string) string { return fmt.Sprintf("proc/%d/%s", pid, name) }

func (m *machine) write(name, text string) { fixture.Write(m.t, m.root, map[string]string{name: text}) }

func (m *machine) writeStat(pid int, state string, parent int) {
	m.write(procFile(pid, "stat"), fmt.Sprintf("%d (x) %s %d 0 0 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 4711 1 1\n", pid, state, parent))
}

func (m *machine) writeMounts() {
	dlmfs := fmt.Sprintf("%d 1 0:30 / ROOT/dlm rw - ocfs2_dlmfs ocfs2_dlmfs rw\n", dlmfsID)
	m.write("proc/self/mountinfo", dlmfs+strings.Join(m.mounts, ""))
}

// volumeLine returns the line of a mount table for a new mount of a volume. Its name is also the number of its device.
func (m *machine) volumeLine(name string) string {
	m.lastID++
	return fmt.Sprintf("%d 1 %s / ROOT/mnt/%[2]s rw - ocfs2 /dev/%[2]s rw,heartbeat=local\n", m.lastID, name)
}

// mount mounts a volume, and returns the ID of the mount.
func (m *machine) mount(name string) int {
	m.mounts = append(m.mounts, m.volumeLine(name))
	m.writeMounts()
	return m.lastID
}

// join joins a lock domain, which has the lock "res".
func (m *machine) join(domain string) { m.write("dlm/"+domain+"/res", "") }

// start starts a process, and returns its ID.
func (m *machine) start(command string) int {
	m.lastID++
	m.write(procFile(m.lastID, "comm"), command+"\n")
	m.writeStat(m.lastID, "S", 0)
	return m.lastID
}

// open gives a process a descriptor for a path on a mount.
func (m *machine) open(pid, fd int, path string, mountID int) {
	fixture.Link(m.t, m.root, map[string]string{procFile(pid, fmt.Sprint("fd/", fd)): path})
	m.write(procFile(pid, fmt.Sprint("fdinfo/", fd)), fmt.Sprintf("mnt_id:\t%d\n", mountID))
}

// startWithLock starts a process that holds a lock of the domain "dom".
func (m *machine) startWithLock(command string) int {
	m.join("dom")
	pid := m.start(command)
	m.open(pid, 3, "ROOT/dlm/dom/res", dlmfsID)
	return pid
}

// startWithFile starts a process that has a file open on a mount.
func (m *machine) startWithFile(command string, mountID int) int {
	pid := m.start(command)
	m.open(pid, 3, "/file", mountID)
	return pid
}

// startInContainer starts a process that has its own mount and user namespaces, and a volume mounted there.
func (m *machine) startInContainer(command, volume string) int {
	pid := m.start(command)
	m.write(procFile(pid, "mountinfo"), m.volumeLine(volume))
	fixture.Link(m.t, m.root, map[string]string{
		procFile(pid, "ns/mnt"):  fmt.Sprintf("mnt:[%d]", pid),
		procFile(pid, "ns/user"): fmt.Sprintf("user:[%d]", pid),
		procFile(pid, "root"):    "/",
	})
	return pid
}

func (m *machine) end(pid int) {
	fixture.Must(m.t, os.RemoveAll(filepath.Join(m.root, procFile(pid, ""))))
}

// describe returns an action as its kind and the name of its process or object.
func describe(e Eviction) string {
	if e.PID != 0 {
		return fmt.Sprint(e.Act, " ", e.Command)
	}
	return fmt.Sprint(e.Act, " ", filepath.Base(e.Object))
}

func (m *machine) observe(e Eviction) {
	m.acts = append(m.acts, describe(e))
	if e.Act == Leave && !m.locked {
		m.t.Errorf("%v without the cluster's lock", e)
	}
	if m.react != nil && !m.react(describe(e)) {
		return
	}
	switch e.Act {
	case Terminate, Kill:
		m.end(e.PID)
	case Unmount:
		m.mounts = slices.DeleteFunc(m.mounts, func(line string) bool { return strings.Fields(line)[2] == filepath.Base(e.Object) })
		m.writeMounts()
	}
}

func (m *machine) fail(call string) error {
	if m.fault == nil {
		return nil
	}
	return m.fault(call)
}

func (m *machine) Lock(context.Context) (func(), error) {
	if err := m.fail("Lock"); err != nil {
		return nil, err
	}
	m.locked = true
	return func() { m.locked = false }, nil
}

func (m *machine) Running() (*cluster.Cluster, error) {
	if err := m.fail("Running"); err != nil {
		return nil, err
	}
	return m.cluster.Clone(), nil
}

func (m *machine) StopHeartbeat(_ context.Context, region string) (bool, error) {
	if err := m.fail("StopHeartbeat"); err != nil {
		return false, err
	}
	m.cluster.Regions = slices.DeleteFunc(m.cluster.Regions, func(r cluster.Region) bool { return r.Name == region })
	return true, nil
}

// DLMFS and DebugFS implement usage.Stack.
func (m *machine) DLMFS() (string, error)   { return m.root + "/dlm", m.fail("DLMFS") }
func (m *machine) DebugFS() (string, error) { return "", stack.ErrNotMounted }

// options lets Run act on the machine. The call of Then is recorded as the action "then".
func (m *machine) options() Options {
	return Options{
		Root:    m.root,
		Cluster: m,
		Users:   usage.New(m.root, m),
		DLMFS:   func() (string, error) { return m.root + "/dlm", nil },
		Ladder:  Ladder{Ask: pollInterval, Terminate: pollInterval, Kill: 3 * pollInterval},
		Observe: m.observe,
		Log:     silent.Or(nil),
		Then: func() {
			m.acts = append(m.acts, "then")
			if m.react != nil {
				m.react("then")
			}
		},
	}
}

// evictor returns the state of a Run, for the tests of one step.
func (m *machine) evictor() *evictor {
	e := on(m.root)
	e.Options = m.options()
	return e
}

// expect checks the actions so far, and the error. An empty wantErr means that there must be no error.
func (m *machine) expect(err error, wantActs, wantErr string) {
	m.t.Helper()
	if got := strings.Join(m.acts, ", "); got != wantActs {
		m.t.Errorf("the actions are %q, want %q", got, wantActs)
	}
	if (err != nil) != (wantErr != "") || err != nil && !strings.Contains(err.Error(), wantErr) {
		m.t.Errorf("the error is %v, want %q", err, wantErr)
	}
}
