// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"fmt"
	"os"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// The kernel refuses an unmount some times. The process "bystander" is in this command's mount namespace.
func TestBusyMount(t *testing.T) {
	const always = 100
	for name, test := range map[string]struct {
		prepare    func(m *machine)
		refusals   int
		acts, says string
	}{
		"not busy, although it has a user": {
			prepare: func(m *machine) { m.startWithFile("editor", m.mount("a")) },
		},
		"a service was restarted": {
			prepare:  func(m *machine) { m.startWithFile("editor", m.mount("a")) },
			refusals: 1,
			acts:     "terminate editor",
		},
		"that service is the parent of this command": {
			prepare:  func(m *machine) { m.writeStat(os.Getpid(), "S", m.startWithFile("shell", m.mount("a"))) },
			refusals: 1,
			says:     "which this command runs under",
		},
		"the ancestors cannot be read any more": {
			prepare: func(m *machine) {
				m.startWithFile("editor", m.mount("a"))
				m.write(procFile(os.Getpid(), "stat"), "damaged")
			},
			refusals: 1,
			says:     "is not as expected",
		},
		"a killed process is slow to go": {
			prepare:  func(m *machine) { m.mount("a") },
			refusals: 3,
		},
		"it stays busy": {
			prepare:  func(m *machine) { m.mount("a") },
			refusals: always,
			says:     "no user of it is visible",
		},
		"it stays busy in a container": {
			prepare:  func(m *machine) { m.startInContainer("guest", "a") },
			refusals: always,
			acts:     "terminate guest",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t, "A")
				fixture.Link(t, m.root, map[string]string{procFile(m.start("bystander"), "ns/mnt"): "mnt:[1]"})
				test.prepare(m)
				e := m.evictor()
				mounts, err := e.Users.Mounted(t.Context())
				fixture.Must(t, err)
				tries := 0
				err = e.retryWhileBusy(t.Context(), mounts[0], func() error {
					tries++
					if tries <= test.refusals {
						return unix.EBUSY
					}
					if tries > test.refusals+1 {
						t.Error("the unmount was repeated after its success")
					}
					return nil
				})
				m.expect(err, test.acts, test.says)
			})
		})
	}
}

// A namespace is ended only for a mount that it still has.
func TestNamespaceWithoutTheMountIsSpared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, "A")
		guest := m.startInContainer("guest", "a")
		e := m.evictor()
		mounts, err := e.Users.Mounted(t.Context())
		fixture.Must(t, err)
		m.write(procFile(guest, "mountinfo"), m.volumeLine("b"))
		m.expect(e.endNamespace(t.Context(), mounts[0]), "", "")
	})
}

// A failed unmount counts as a success only if the mount is known to be gone.
func TestMountTableFailsAfterUnmount(t *testing.T) {
	m := newMachine(t, "A")
	m.mount("a")
	m.react = func(string) bool {
		m.write("proc/self/mountinfo", "damaged\n")
		return false
	}
	m.expect(m.evictor().unmountAll(t.Context(), nil), "unmount a", "the mount was removed or replaced")
}

// The processes of a namespace are ended only if its copy of a volume cannot be unmounted.
func TestCannotUnmount(t *testing.T) {
	for _, covered := range []bool{false, true} {
		m := newMachine(t, "A")
		service := m.startInContainer("service", "a")
		fixture.Must(t, os.Remove(m.root+"/"+procFile(service, "ns/user")))
		fixture.Link(t, m.root, map[string]string{procFile(service, "ns/user"): "user:[1]"})
		if covered {
			fixture.Append(t, m.root, procFile(service, "mountinfo"), fmt.Sprintf("2 %d 0:40 / /sub rw - tmpfs none rw\n", m.lastID))
		}
		if targets, err := m.evictor().processesToEnd(t.Context()); err != nil || (len(targets) > 0) != covered {
			t.Errorf("covered is %t: %+v, %v", covered, targets, err)
		}
	}
}

// The mount is gone, and a new one in another namespace has got its ID.
func TestMountedAgain(t *testing.T) {
	m := newMachine(t, "A")
	m.mount("a")
	line := m.mounts[0]
	m.react = func(string) bool {
		m.react = nil
		m.write(procFile(m.startInContainer("guest", "a"), "mountinfo"), line)
		return true
	}
	m.expect(m.evictor().unmountAll(t.Context(), nil), "unmount a", "it is mounted again")
}
