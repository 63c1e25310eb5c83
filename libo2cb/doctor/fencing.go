// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/sys/hypervisor"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/internal/dpkghook"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file checks storage fencing. Each node registers a key with a shared
// disk, and the disk is then reserved: it accepts writes only from nodes with a
// key. To fence a dead node, the others remove its key.

const (
	fencingCheck = "fencing"
	startFence   = "o2cb_ctl fence --start"
)

// fencing checks whether this node can damage a volume after the cluster has declared it dead.
func (e *examination) fencing(context.Context) []Result {
	f := e.status.Fencing
	results := declaredDead(f)
	if f.IfDeclaredDead == settings.Warn {
		results = append(results, Result{
			Check: fencingCheck,
			State: Warning,
			Code:  "no-self-reset",
			Found: "this node keeps running after the cluster has declared it dead, because " + settings.IfDeclaredDead + " is warn",
			Fix:   "o2cb_ctl configure --if-declared-dead reset",
		})
	}
	if e.status.Cluster == nil || !e.status.Online {
		return results
	}
	results = append(results, withLockEffect(e.status, append(storageFencing(f), stoppedService(e.status)...))...)
	// A disk is exposed if the setting is not true and no reservation protects
	// it. storageFencing has reported the disks with problems.
	var protected []string
	var exposed []fence.Disk
	for _, d := range f.Disks {
		switch {
		case d.State == fence.Protected && d.Problem == "":
			protected = append(protected, d.Name)
		case !f.StorageFencing && d.State != fence.Protected && d.State != fence.Failed:
			exposed = append(exposed, d)
		}
	}
	results = append(results, e.withoutStorageFencing(exposed)...)
	if len(protected) > 0 {
		results = append(results,
			passed(fencingCheck, "a node that is declared dead cannot write to "+strings.Join(protected, ", ")))
	}
	if len(e.status.Mounts) > 0 {
		return results
	}
	return orOK(results, fencingCheck, "no volume is mounted")
}

// withoutStorageFencing reports the risk from disks that still accept writes from a node that was declared dead.
func (e *examination) withoutStorageFencing(disks []fence.Disk) []Result {
	if len(disks) == 0 {
		return nil
	}
	if !hypervisor.IsGuest(e.root) {
		return []Result{passed(fencingCheck,
			"storage fencing does not protect "+disks[0].Name+", and o2cb_ctl fence says why; a node that loses the disk resets itself. Do not suspend this machine")}
	}
	var results []Result
	for _, d := range disks {
		r := Result{
			Check:   fencingCheck,
			State:   Warning,
			Code:    "pause-can-damage",
			Subject: d.Name,
			Found: fmt.Sprintf("if this virtual machine is paused for more than %d s and then resumed, it can damage the data on %s",
				e.status.Cluster.Timing.DeadTimeS, d.Name),
			Fix: "on every node, type: o2cb_ctl configure --storage-fencing",
		}
		const beforePause = "unmount the volumes and type o2cb_ctl offline before a pause or a snapshot with memory"
		switch {
		case d.State == fence.Unsupported:
			r.Found += "; storage fencing is not possible: " + d.Problem
			r.Fix = beforePause + ", or use a disk with persistent reservations, such as iSCSI"
		case d.State == fence.Waiting && len(d.Missing) > 0:
			r.Found += "; storage fencing waits for the key of " + strings.Join(d.Missing, ", ")
			r.Fix = "install this version there, and mount the volume; " + settings.StorageFencing + " must not be false there"
		case d.State == fence.Off && d.Problem != "":
			r.Found += "; storage fencing leaves it out, because " + d.Problem
			r.Fix = beforePause + "; or, if that cannot happen here, type on every node: o2cb_ctl configure --storage-fencing"
		}
		results = append(results, r)
	}
	return results
}

// stoppedService reports that o2cb-fence does not run although volumes are mounted. If reservations are in use,
// storageFencing reports that instead.
func stoppedService(s libo2cb.Status) []Result {
	usesReservations := s.Fencing.StorageFencing || len(s.Fencing.Disks) > 0
	if s.Fencing.Running || usesReservations || len(s.Mounts) == 0 {
		return nil
	}
	return []Result{{
		Check: fencingCheck,
		State: Warning,
		Code:  problemcode.FenceServiceStopped,
		Found: "the service o2cb-fence does not run, so this node fences no node, sends no message, and would not notice that the cluster has declared it dead",
		Fix:   startFence,
	}}
}

// withLockEffect adds what a stopped o2cb-fence means for the programs that use locks, if there are any.
func withLockEffect(s libo2cb.Status, results []Result) []Result {
	const effect = "the lock or lease of a killed program can stay busy for other nodes"
	isOfPrograms := func(d libo2cb.Domain) bool { return dlmfs.HasFlags(d.Name) }
	if s.Fencing.Running || !slices.ContainsFunc(s.Domains, isOfPrograms) {
		return results
	}
	for i, r := range results {
		if r.Code == problemcode.FenceServiceStopped {
			results[i].Found += "; also, " + effect
			return results
		}
	}
	return append(results, Result{
		Check: fencingCheck,
		State: Warning,
		Code:  problemcode.FenceServiceStopped,
		Found: "the service o2cb-fence does not run, so " + effect,
		Fix:   startFence,
	})
}

func declaredDead(f fence.Report) []Result {
	if f.DeclaredDead == "" {
		return nil
	}
	return []Result{{
		Check: fencingCheck,
		State: Error,
		Code:  "declared-dead",
		Found: "the cluster has declared this node dead: " + f.DeclaredDead,
		Fix:   "poweroff -f -n here, then unmount the volume on all nodes, and type: " + removeIndex("DEVICE") + "; fsck.ocfs2 -f DEVICE",
	}}
}

// storageFencing returns the problems of storage fencing in a cluster that is online. Unless the setting
// is true, only a disk that is reserved can have one.
func storageFencing(f fence.Report) []Result {
	if f.StorageFencing && !f.Running {
		return []Result{{
			Check: fencingCheck,
			State: Error,
			Code:  problemcode.FenceServiceStopped,
			Found: "storage fencing is on, but the service o2cb-fence does not run, so this node cannot fence a dead node",
			Fix:   startFence,
		}}
	}
	if len(f.Disks) > 0 && !f.Running {
		return []Result{{
			Check: fencingCheck,
			State: Error,
			Code:  problemcode.FenceServiceStopped,
			Found: f.Disks[0].Name + " is reserved, but " + f.Disks[0].Problem,
			Fix:   startFence,
		}}
	}
	var results []Result
	for _, d := range f.Disks {
		if r := diskFencing(d, f.StorageFencing); r.State != OK {
			results = append(results, r)
		}
	}
	return results
}

// diskFencing returns the result for one disk. enabled is the setting
// O2CB_STORAGE_FENCING.
func diskFencing(d fence.Disk, enabled bool) Result {
	device := "/dev/" + slices.Concat(d.Devices, []string{d.Name})[0] // the name of a multipath map is not in /dev
	inspect := "o2cb_ctl fence --disk " + device
	reserve := "o2cb_ctl fence --reserve " + device
	missing := strings.Join(d.Missing, ", ")
	addKeys := "mount the volume on " + missing +
		" and type there: o2cb_ctl configure --storage-fencing; for a node that is down, type here: " + reserve
	result := func(state State, found, fix string) Result {
		if d.Problem != "" {
			found += ": " + d.Problem
		}
		return Result{
			Check:   fencingCheck,
			State:   state,
			Code:    "reservation-" + string(d.State),
			Subject: d.Name,
			Found:   found,
			Fix:     fix,
		}
	}
	switch {
	// The first three cases are problems even while the setting is off. After
	// the fourth, the setting is on and the disk is not protected.
	case d.State == fence.Protected && d.Problem != "":
		return result(Error, d.Name+" is reserved, but has a problem",
			"check the paths to the disk; "+inspect+" shows its keys")
	case d.State == fence.Failed && enabled:
		return result(Error, "storage fencing has failed on "+d.Name, inspect+" shows its keys")
	case d.State == fence.Failed:
		return result(Warning, d.Name+" may refuse this node's writes", inspect+" shows its keys")
	case d.State == fence.Protected || !enabled:
		return Result{State: OK}
	case d.State == fence.Lost && d.Problem != "" && len(d.Keys) == 0:
		return result(Error, d.Name+" has lost its reservation, so a dead node can write to it",
			"change the disk's setup and check it with "+inspect)
	case d.State == fence.Lost && len(d.Missing) > 0:
		return result(Error, d.Name+" has lost its reservation, so a dead node can write to it",
			"wait some seconds; if that does not help, "+addKeys)
	case d.State == fence.Lost:
		return result(Error, d.Name+" has lost its reservation, so a dead node can write to it",
			"the nodes reserve it again within seconds; if not: "+reserve)
	case d.State == fence.Unsupported:
		return result(Warning, "storage fencing cannot protect "+d.Name,
			"change the disk's setup and check it with "+inspect+", or type o2cb_ctl configure --storage-fencing=false")
	case d.State == fence.Waiting && len(d.Missing) > 0:
		return result(Warning, d.Name+" is not reserved yet, because it has no key of "+missing, addKeys)
	}
	return result(Warning, d.Name+" is not reserved yet", "wait some seconds, then type o2cb_ctl fence")
}

// fencedNodes returns a warning for each node that was fenced or is suspected.
// A suspected node writes no heartbeat and answers no ping.
func fencedNodes(f fence.Report) []Result {
	var results []Result
	for _, e := range f.Fenced {
		how := cmp.Or(logtext.HowFenced()[e.Cause], logtext.HowFenced()["unknown"]).With(e.By)
		verb, fix := "", "start "+e.Node+" again"
		d, has := deviceOf(f, e.Node)
		if has {
			verb, fix = "type ", "o2cb_ctl fence --on "+e.Node
		}
		if e.Cause == "watchdog" { // nothing has switched it off
			fix = "a node that has reset itself returns after its boot; otherwise check its power, then " + verb + fix
		}
		if d.LeftOff != "" {
			how += "; it was left off despite " + settings.FenceRestart + ": " + d.LeftOff
		}
		results = append(results, Result{
			Check:   fencingCheck,
			State:   Warning,
			Code:    problemcode.NodeFenced,
			Subject: e.Node,
			Found:   fmt.Sprintf("%s was fenced at %s: %s", e.Node, e.Time.Local().Format(time.DateTime), how),
			Fix:     fix + "; if it is running, start its cluster and mount its volumes",
		})
	}
	return append(results, suspectedNodes(f)...)
}

// suspectedNodes returns a warning for each suspected node that is not fenced
// yet. Its fix is the next step towards fencing the node.
func suspectedNodes(f fence.Report) []Result {
	var results []Result
	for _, node := range f.Suspects {
		if isFenced(f, node) {
			continue
		}
		found := node + " writes no heartbeat and answers no ping"
		if f.FenceAfter == settings.DryRun {
			found += "; it is not switched off, because " + settings.FenceAfter + " is " + settings.DryRun
		}
		fix := "if you have seen that it is off: o2cb_ctl fence --confirm-off " + node
		if d, has := deviceOf(f, node); has && d.State != fence.DeviceFailed {
			fix = "o2cb_ctl fence " + node + " switches it off"
		}
		if p := promiseOf(f, node); p.FenceAfter > 0 {
			fix = fmt.Sprintf("wait %.0f s for watchdog fencing; after that, %s", p.FenceAfter, fix)
		}
		results = append(results, Result{
			Check:   fencingCheck,
			State:   Warning,
			Code:    problemcode.NodeSuspected,
			Subject: node,
			Found:   found,
			Fix:     fix,
		})
	}
	return results
}

func isFenced(f fence.Report, node string) bool {
	return slices.ContainsFunc(f.Fenced, func(e fence.Event) bool { return e.Node == node })
}

// erasedByUpgrade warns if an upgrade would erase a setting. That takes an installation without our hook of dpkg.
func (e *examination) erasedByUpgrade(setting, effect string) []Result {
	path, _ := settings.Path(e.root)
	if path != e.path("etc/default/o2cb") || !dpkghook.Missing(e.root) {
		return nil
	}
	return []Result{{
		Check:   fencingCheck,
		State:   Warning,
		Code:    "erased-by-upgrade",
		Subject: setting,
		Found:   "the next upgrade of ocfs2-tools erases " + setting + " from /etc/default/o2cb; " + effect,
		Fix:     "mkdir -p /etc/sysconfig && cp -n /etc/default/o2cb /etc/sysconfig",
	}}
}
