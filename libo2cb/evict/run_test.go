// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// makeBusy gives a machine a user of each kind.
func makeBusy(m *machine) {
	m.join(peers.DomainName)
	m.startWithLock("holder")
	m.startWithFile("editor", m.mount("a"))
	m.start("bystander")
}

// ignores returns a reaction that lets the given actions have no effect.
func ignores(acts ...string) func(string) bool {
	return func(act string) bool { return !slices.Contains(acts, act) }
}

func TestRun(t *testing.T) {
	const endsUsers = "ask holder, terminate holder, terminate editor, "
	for name, test := range map[string]struct {
		prepare    func(m *machine)
		acts, says string
	}{
		"local heartbeat": {
			prepare: makeBusy,
			acts:    endsUsers + "leave dom, unmount a, leave o2cb-peers, stop A, then",
		},
		"global heartbeat": {
			prepare: func(m *machine) {
				makeBusy(m)
				m.cluster.HeartbeatMode = cluster.GlobalHeartbeat
			},
			acts: endsUsers + "unmount a, then",
		},
		"the cluster is gone": {
			prepare: func(m *machine) { m.cluster = nil },
			acts:    "then",
		},
		"no region runs": {
			prepare: func(m *machine) {
				m.join("dom")
				m.cluster.Regions = nil
			},
			acts: "then",
		},
		"a process has only joined a domain": {
			prepare: func(m *machine) {
				m.join("dom")
				m.open(m.start("joiner"), 3, "ROOT/dlm/dom", dlmfsID)
			},
			acts: "terminate joiner, leave dom, stop A, then",
		},
		"any user may have passed it the domain": {
			prepare: func(m *machine) {
				m.join("dom")
				m.open(m.start("joiner"), 3, "ROOT/dlm/dom", dlmfsID)
				fixture.Must(m.t, os.Chmod(m.root+"/dlm", 0o755))
			},
			says: "cluster web is in use: lock domain dom is used by process",
		},
		"a container has a volume": {
			prepare: func(m *machine) {
				m.startInContainer("guest", "a")
				fixture.Link(m.t, m.root, map[string]string{procFile(m.start("bystander"), "ns/mnt"): "mnt:[1]"})
			},
			acts: "terminate guest, stop A, then",
		},
		"a process survives SIGKILL": {
			prepare: func(m *machine) {
				m.startWithFile("editor", m.mount("a"))
				m.react = ignores("terminate editor", "kill editor")
			},
			acts: "terminate editor, kill editor",
			says: "was killed but has not exited: it waits for a system call to finish, often a read or write of a disk; cluster web is in use",
		},
		"an unmount fails": {
			prepare: func(m *machine) {
				m.mount("a")
				m.react = ignores("unmount a")
			},
			acts: "unmount a",
			says: "the mount was removed or replaced",
		},
		"a lock is taken during the unmount": {
			prepare: func(m *machine) {
				m.mount("a")
				m.react = func(string) bool {
					m.react = nil
					m.startWithLock("late")
					return true
				}
			},
			acts: "unmount a",
			says: "new processes have started: stop what starts late",
		},
		"clinit has frozen groups": {
			prepare: func(m *machine) {
				makeBusy(m)
				m.join("clinit")
				m.write("run/clinit/state", `{"Kept": ["db"]}`)
			},
			says: "frozen groups of clinit run without their daemon: db",
		},
		"the processes belong to another PID namespace": {
			prepare: func(m *machine) {
				makeBusy(m)
				fixture.Must(m.t, os.Remove(m.root+"/proc/self"))
				fixture.Link(m.t, m.root, map[string]string{"proc/self": strconv.Itoa(m.start("stranger"))})
				m.writeMounts()
			},
			says: "has the processes of another system",
		},
		"the parent of this command has a lock": {
			prepare: func(m *machine) {
				makeBusy(m)
				m.writeStat(os.Getpid(), "S", m.startWithLock("shell"))
			},
			says: "(shell), which this command runs under, has lock res",
		},
		"the parent of this command is in the container": {
			prepare: func(m *machine) {
				makeBusy(m)
				m.writeStat(os.Getpid(), "S", m.startInContainer("shell", "b"))
			},
			says: "(shell), which this command runs under, has its own copy of the mount of /dev/b",
		},
		"the parent of this command has ended": {
			prepare: func(m *machine) { m.writeStat(os.Getpid(), "S", firstID) },
			acts:    "stop A, then",
		},
		"the ancestors cannot be read": {
			prepare: func(m *machine) {
				makeBusy(m)
				m.write(procFile(os.Getpid(), "stat"), "damaged")
			},
			says: "is not as expected",
		},
		"the system swaps to the volume": {
			prepare: func(m *machine) {
				makeBusy(m)
				m.write("proc/swaps", "Filename Type\nROOT/mnt/a/swap file\n")
			},
			says: "--force cannot stop",
		},
		"a mount is in progress": {
			prepare: func(m *machine) { m.start("mount.ocfs2") },
			acts:    "terminate mount.ocfs2, stop A, then",
		},
		"a mount has exited": {
			prepare: func(m *machine) { m.writeStat(m.start("mount.ocfs2"), "Z", 0) },
			acts:    "stop A, then",
		},
		"a mount ignores SIGTERM": {
			prepare: func(m *machine) {
				m.cluster.Timing.DeadThreshold = 2
				m.start("mount.ocfs2")
				m.react = ignores("terminate mount.ocfs2")
			},
			acts: "terminate mount.ocfs2",
			says: "is still mounting a volume after 2s",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t, "A")
				test.prepare(m)
				done, err := Run(t.Context(), m.options())
				m.expect(err, test.acts, test.says)
				if _, is := errors.AsType[*EvictError](err); is != (err != nil && len(done) > 0) {
					t.Errorf("the error after %d actions is a %T", len(done), err)
				}
			})
		})
	}
}

// No region stops while the start of a heartbeat is in progress.
func TestRunAwaitsStart(t *testing.T) {
	for _, test := range []struct {
		start      time.Duration
		acts, says string
	}{
		{time.Second, "stop A, then", ""},
		{time.Hour, "", "a heartbeat is still starting after 2s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t, "A")
			m.cluster.Timing.DeadThreshold = 2
			_, release, err := startlock.Take(t.Context(), m.root, "B")
			fixture.Must(t, err)
			defer release()
			defer time.AfterFunc(test.start, release).Stop()
			began := time.Now()
			_, err = Run(t.Context(), m.options())
			m.expect(err, test.acts, test.says)
			if took := time.Since(began); took < time.Second {
				t.Errorf("Run took only %v", took)
			}
		})
	}
}

// Starts are refused from the first action to the last. Joins wait from the end of the programs with locks.
func TestRunKeepsNewUsersOut(t *testing.T) {
	for _, test := range []struct {
		prepare    func(m *machine)
		allowJoins []string // the actions during which a program can join a domain
	}{
		{
			prepare: func(m *machine) {
				m.start("mount.ocfs2")
				makeBusy(m)
			},
			allowJoins: []string{"terminate mount.ocfs2", "ask holder", "terminate holder", "terminate editor"},
		},
		{
			prepare:    func(m *machine) { m.startWithFile("editor", m.mount("a")) },
			allowJoins: []string{"terminate editor", "kill editor"},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t, "A")
			test.prepare(m)
			m.react = func(act string) bool {
				if !startlock.IsForbidden(m.root) {
					t.Errorf("a heartbeat can start during %q", act)
				}
				if blocked := dlmfs.IsStarting(m.root); blocked == slices.Contains(test.allowJoins, act) {
					t.Errorf("joins are blocked during %q: %t", act, blocked)
				}
				return act != "terminate editor"
			}
			_, err := Run(t.Context(), m.options())
			fixture.Must(t, err)
			if startlock.IsForbidden(m.root) || dlmfs.IsStarting(m.root) {
				t.Error("starts or joins are still blocked after Run")
			}
		})
	}
}

// After its first action, Run ends at any call that fails. Each round lets a later call fail, and only that one.
func TestRunEndsAtEachFailure(t *testing.T) {
	for failing, reached := 1, true; reached; failing++ {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t, "A", "B")
			makeBusy(m)
			calls := 0
			actsBefore := ""
			m.fault = func(string) error {
				if len(m.acts) == 0 {
					return nil
				}
				calls++
				if calls != failing {
					return nil
				}
				actsBefore = strings.Join(m.acts, ", ")
				return unix.EIO
			}
			_, err := Run(t.Context(), m.options())
			reached = calls >= failing
			if reached {
				m.expect(err, actsBefore, "input/output error")
			}
		})
	}
}

func TestRunCancelled(t *testing.T) {
	for _, acts := range []string{"unmount b", "unmount b, unmount a, stop A"} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t, "A")
			m.mount("a")
			m.mount("b")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			m.react = func(act string) bool {
				if strings.HasSuffix(acts, act) {
					cancel()
					return act != "unmount b"
				}
				return true
			}
			_, err := Run(ctx, m.options())
			if err == nil || strings.Join(m.acts, ", ") != acts || len(m.cluster.Regions) == 0 {
				t.Errorf("%v after %q; the regions are %v", err, m.acts, m.cluster.Regions)
			}
		})
	}
}

// The kernel refuses to stop a region until it has unmounted the volumes of a namespace that has ended.
func TestBusyRegion(t *testing.T) {
	for name, test := range map[string]struct {
		err        error
		times      int
		silent     []string
		acts, says string
	}{
		"an unmount waits for a silent node": {err: unix.EBUSY, times: 100, silent: []string{"beta"}, acts: "stop A, then"},
		"that node is never declared dead":   {err: unix.EBUSY, times: 1000, silent: []string{"beta"}, acts: "stop A", says: "device or resource busy"},

		"busy for a moment": {err: unix.EBUSY, times: 4, acts: "stop A, then"},
		"busy for too long": {err: unix.EBUSY, times: 100, acts: "stop A", says: "device or resource busy"},
		"another error":     {err: unix.EIO, times: 1, acts: "stop A", says: "input/output error"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t, "A")
				m.fault = func(call string) error {
					if call != "StopHeartbeat" || test.times == 0 {
						return nil
					}
					test.times--
					return test.err
				}
				options := m.options()
				options.SilentNodes = func() []string { return test.silent }
				_, err := Run(t.Context(), options)
				m.expect(err, test.acts, test.says)
			})
		})
	}
}

// The regions P and Q are private, and have no mounts. Q has already stopped. Other nodes share S, T and U.
func TestSharedRegionsStopLast(t *testing.T) {
	order := stopOrder{
		{name: "P", device: "p", nodes: 1},
		{name: "Q", device: "q", nodes: 1},
		{name: "S", device: "s", nodes: 2},
		{name: "T", device: "t", nodes: 2},
		{name: "U", device: "u", nodes: 3},
	}
	for failing, acts := range map[string]string{
		"":              "stop P, unmount s, stop S, stop T, stop U",
		"StopHeartbeat": "stop P",
		"Running":       "",
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t, "U", "T", "S", "P")
			m.mount("s")
			m.fault = func(call string) error {
				if call == failing {
					return unix.EIO
				}
				return nil
			}
			e := m.evictor()
			err := e.unmountAll(t.Context(), order)
			if failing != "" {
				m.expect(err, acts, "input/output error")
				return
			}
			fixture.Must(t, err)
			m.expect(e.stopLocalRegions(t.Context(), order), acts, "")
		})
	}
}

func TestPreview(t *testing.T) {
	m := newMachine(t, "A")
	makeBusy(m)
	m.start("mount.ocfs2")
	m.mount("b")
	m.startInContainer("guest", "a")
	synctest.Test(t, func(t *testing.T) {
		planned, err := Preview(t.Context(), m.options())
		m.expect(err, "", "")
		for _, e := range planned {
			m.acts = append(m.acts, describe(e))
		}
		m.expect(nil, "terminate mount.ocfs2, ask holder, terminate holder, terminate editor, terminate guest, unmount b, unmount a", "")

		m.write("proc/swaps", "Filename Type\nROOT/mnt/a/swap file\n")
		_, err = Preview(t.Context(), m.options())
		says(t, err, "--force cannot stop")
	})
}

func TestRunWithoutCallbacks(t *testing.T) {
	m := newMachine(t, "A")
	o := m.options()
	o.Observe = nil
	o.Then = nil
	if done, err := Run(t.Context(), o); err != nil || len(done) != 1 {
		t.Errorf("Run() = %v, %v", done, err)
	}
}

// A holder is killed, and its child has inherited sockets that carry files. The child is ended only if one of them is
// known to carry the lock.
func TestRunEndsOnlyTheJobOfALock(t *testing.T) {
	const job = "/memfd:" + dlmfs.Job + "sh (deleted)"
	for name, test := range map[string]struct {
		command, lock string
		sockets       int
		endsChild     bool
	}{
		"a supervisor":                  {command: "o2cb_ctl", lock: "res", sockets: 1, endsChild: true},
		"another program":               {command: "prog", lock: "res", sockets: 1},
		"a supervisor that waits":       {command: "o2cb_ctl", lock: dlmfs.Gate("res"), sockets: 1},
		"a supervisor with two sockets": {command: "o2cb_ctl", lock: "res", sockets: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t, "A")
			m.join("dom")
			holder := m.start(test.command)
			m.open(holder, 3, "ROOT/dlm/dom/"+test.lock, dlmfsID)
			m.open(holder, 4, job, 1)
			child := m.start("child")
			m.writeStat(child, "S", holder)
			for fd := lowestJobSocket; fd < lowestJobSocket+test.sockets; fd++ {
				for _, pid := range []int{holder, child} {
					m.open(pid, fd, fmt.Sprintf("socket:[%d]", fd), 1)
					m.write(procFile(pid, fmt.Sprint("fdinfo/", fd)), "mnt_id:\t1\nscm_fds: 2\n")
				}
			}
			_, err := Run(t.Context(), m.options())
			if err != nil || slices.Contains(m.acts, "terminate child") != test.endsChild {
				t.Errorf("%s: %v after %q", name, err, m.acts)
			}
		})
	}
}

// Frozen groups stop Run, whichever one reading of the domains fails.
func TestRunNeverOverlooksFrozenGroups(t *testing.T) {
	for failing := 1; failing <= 10; failing++ {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t, "A")
			m.mount("a")
			m.join("clinit")
			m.write("run/clinit/state", `{"Kept": ["db"]}`)
			readings := 0
			m.fault = func(call string) error {
				if call != "DLMFS" {
					return nil
				}
				readings++
				if readings == failing {
					return errors.New("dlmfs cannot be read")
				}
				return nil
			}
			if done, err := Run(t.Context(), m.options()); err == nil || len(done) > 0 {
				t.Errorf("with a failure of reading %d, Run did %v and returned %v", failing, done, err)
			}
		})
	}
}
