// SPDX-License-Identifier: Apache-2.0

// Package lockfault finds the locks of this node that will not be granted without help: requests that are stuck in
// the kernel, leases that should have passed to another node, and the effects of a backup that reads dlmfs. It
// takes no lock, and reports nothing when in doubt.
//
// In dlmfs, a directory is a lock domain, a file is a lock, and opening the file requests the lock. The package
// uses these words:
//
//   - A sleeper is a thread that sleeps in the kernel while it opens or removes such a file.
//   - A suspect is a sleeper that has slept for so long that it may be stuck.
//   - A target is what is known about the identity of a lock.
//   - A gate is a helper lock that serializes the exclusive requests for another lock.
//   - A lease is a lock with one long-term owner. With the option PassOn, it should pass to another node when its
//     owner ends.
//   - A foreign reader is a program that opens the file of a lock as if it were an ordinary file.
package lockfault

import (
	"context"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// Fault is a problem in one lock domain.
type Fault struct {
	doctor.Result
	Domain string `json:"domain"`
}

func newFault(code, domain, found, fix string) Fault {
	return Fault{doctor.Result{Check: "locks", State: doctor.Warning, Code: code, Subject: domain, Found: found, Fix: fix}, domain}
}

const (
	// timeout bounds Find. It takes milliseconds, unless it has to look for a holder among very many open files.
	timeout = 5 * time.Second

	// confirmAfter is the pause before a fault is checked again. The lock may have been on its way to the next holder.
	confirmAfter = 200 * time.Millisecond
)

// machine is this node.
type machine struct {
	status libo2cb.Status
	proc   procfs.FS
}

// Find returns the faults of this machine, which has the given status. It finds none without root,
// and none while another node is failing, because any lock can wait for that node.
func Find(ctx context.Context, system libo2cb.Options, status libo2cb.Status) []Fault {
	return FindIn(ctx, system, status, "")
}

// FindIn is like Find, but examines one domain. If onlyDomain is empty, it examines all.
func FindIn(ctx context.Context, system libo2cb.Options, status libo2cb.Status, onlyDomain string) []Fault {
	isThisMachine := system.Root == "" || system.Root == "/"
	hasLocks := status.Online && status.Stack.DLMFS != ""
	canInspect := isThisMachine && hasLocks && seesAllHolders()
	if !canInspect || hasFailingNode(status) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	m := machine{status, procfs.New("/")}
	sleepers, err := m.sleepers(ctx)
	if err != nil {
		return nil
	}
	// Each of the three searches can block while a process joins a domain. One that fails or times out finds
	// nothing.
	stuck, _ := patience.AbandonOnCancel(ctx, func() ([]Fault, error) { return m.stuckRequests(ctx, sleepers) })
	isOther := func(domain string) bool { return onlyDomain != "" && domain != onlyDomain }
	domains := slices.DeleteFunc(m.leaseDomains(ctx, sleepers), isOther)
	fromReaders, _ := patience.AbandonOnCancel(ctx, func() ([]Fault, error) {
		return append(m.foreignReaders(sleepers), m.blockedLeases(domains)...), nil
	})
	abandoned, _ := patience.AbandonOnCancel(ctx, func() ([]Fault, error) { return m.abandonedLeases(ctx, domains) })
	return slices.DeleteFunc(slices.Concat(stuck, abandoned, fromReaders), func(f Fault) bool { return isOther(f.Domain) })
}

// seesAllHolders reports whether this process may read the descriptors of all processes. Root may not in a
// container, or in a unit with fewer capabilities.
func seesAllHolders() bool {
	const hostNamespace = "pid:[4026531836]" // PROC_PID_INIT_INO in include/linux/proc_ns.h
	const needed = 1<<unix.CAP_SYS_PTRACE | 1<<unix.CAP_DAC_OVERRIDE
	if namespace, err := os.Readlink("/proc/1/ns/pid"); err != nil || namespace != hostNamespace {
		return false
	}
	var has [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &has[0])
	return err == nil && has[0].Effective&needed == needed
}

// hasFailingNode reports whether a node is silent, but not yet declared dead and recovered.
func hasFailingNode(s libo2cb.Status) bool {
	isUnreachable := func(n libo2cb.NodeStatus) bool {
		isLive := n.Live != nil && *n.Live
		return isLive && n.Connected != nil && !*n.Connected
	}
	return len(s.Fencing.Overdue)+len(s.Fencing.Unrecovered) > 0 || slices.ContainsFunc(s.Cluster.Nodes, isUnreachable)
}

// mayBeHeld returns a function that reports whether a process of this node may hold a lock. That is so if a process
// has the lock open. It is also so for all locks of a domain that a stopped process uses, because a granted lock
// can be in transit to that process.
func (m machine) mayBeHeld(ctx context.Context) (func(target) bool, error) {
	domains, _, err := usage.New("/", stack.New("/", nil)).Look(ctx)
	var open []target
	users := map[string][]int{}
	for _, d := range domains {
		for _, h := range d.Holders {
			if h.Locks() {
				open = append(open, named(d.Name, h.Resource))
			}
			users[d.Name] = append(users[d.Name], h.PID)
		}
		users[d.Name] = slices.Compact(users[d.Name])
	}
	isStopped := func(pid int) bool {
		cause, _ := m.proc.Stopped(pid)
		return cause != ""
	}
	return func(t target) bool {
		return slices.ContainsFunc(open, t.mayBe) || slices.ContainsFunc(users[t.domain], isStopped)
	}, err
}
