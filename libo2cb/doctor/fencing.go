// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/internal/problemcode"
	"github.com/o2cb-go/o2cb/internal/trust"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

const (
	fencingCheck = "fencing"
	startFence   = "o2cb_ctl fence --start"
)

// fencing asks whether this node can damage a volume after the cluster has declared it dead.
func (e *examination) fencing(context.Context) []Result {
	f := e.status.Fencing
	results := declaredDead(f)
	if f.IfDeclaredDead == settings.Warn {
		results = append(results, Result{fencingCheck, Warning, "no-self-reset", "",
			"this node keeps running after the cluster has declared it dead, because " + settings.IfDeclaredDead + " is warn",
			"o2cb_ctl configure --if-declared-dead reset"})
	}
	if e.status.Cluster == nil || !e.status.Online {
		return results
	}
	results = append(results, storageFencing(f)...)
	results = append(results, stoppedService(e.status)...)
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
		results = append(results, passed(fencingCheck, "a node that is declared dead cannot write to "+strings.Join(protected, ", ")))
	}
	if len(e.status.Mounts) > 0 {
		return results
	}
	return orOK(results, fencingCheck, "no volume is mounted")
}

// withoutStorageFencing says what it means for this machine that some disks accept the writes of a dead node.
func (e *examination) withoutStorageFencing(disks []fence.Disk) []Result {
	if len(disks) == 0 {
		return nil
	}
	if !e.isVirtual() {
		return []Result{passed(fencingCheck, "storage fencing is off; a node that loses the disk resets itself. Do not suspend this machine")}
	}
	var results []Result
	for _, d := range disks {
		r := Result{fencingCheck, Warning, "pause-can-damage", d.Name,
			fmt.Sprintf("if this virtual machine is paused for more than %d s and then resumed, it can damage the data on %s", e.status.Cluster.Timing.DeadTimeS, d.Name),
			"on every node, type: o2cb_ctl configure --storage-fencing"}
		if d.State == fence.Unsupported {
			r.Found += "; storage fencing is not possible: " + d.Problem
			r.Fix = "unmount the volumes and type o2cb_ctl offline before a pause or a snapshot with memory, or use a disk with persistent reservations, such as iSCSI"
		}
		results = append(results, r)
	}
	return results
}

// stoppedService reports that o2cb-fence does not run although it has work. With storage fencing, storageFencing says more.
func stoppedService(s libo2cb.Status) []Result {
	usesReservations := s.Fencing.StorageFencing || len(s.Fencing.Disks) > 0
	if s.Fencing.Running || usesReservations || len(s.Mounts) == 0 {
		return nil
	}
	return []Result{{fencingCheck, Warning, problemcode.FenceServiceStopped, "",
		"the service o2cb-fence does not run, so this node fences no node, sends no message, and would not notice that the cluster has declared it dead", startFence}}
}

func declaredDead(f fence.Report) []Result {
	if f.DeclaredDead == "" {
		return nil
	}
	return []Result{{fencingCheck, Error, "declared-dead", "", "the cluster has declared this node dead: " + f.DeclaredDead,
		"poweroff -f -n here, then unmount the volume on all nodes and check it with fsck.ocfs2 -f"}}
}

// storageFencing returns the problems of storage fencing in a cluster that is online. While the setting
// is off, only a disk that is reserved can have one.
func storageFencing(f fence.Report) []Result {
	if f.StorageFencing && !f.Running {
		return []Result{{fencingCheck, Error, problemcode.FenceServiceStopped, "",
			"storage fencing is on, but the service o2cb-fence does not run, so this node cannot fence a dead node", startFence}}
	}
	if len(f.Disks) > 0 && !f.Running {
		return []Result{{fencingCheck, Error, problemcode.FenceServiceStopped, "", f.Disks[0].Name + " is reserved, but " + f.Disks[0].Problem, startFence}}
	}
	var results []Result
	for _, d := range f.Disks {
		if r := diskFencing(d, f.StorageFencing); r.State != OK {
			results = append(results, r)
		}
	}
	return results
}

func diskFencing(d fence.Disk, enabled bool) Result {
	device := "/dev/" + slices.Concat(d.Devices, []string{d.Name})[0] // the name of a multipath map is not in /dev
	inspect, reserve := "o2cb_ctl fence --disk "+device, "o2cb_ctl fence --reserve "+device
	missing := strings.Join(d.Missing, ", ")
	addKeys := "mount the volume on " + missing + " and type there: o2cb_ctl configure --storage-fencing; for a node that is down, type here: " + reserve
	result := func(state State, found, fix string) Result {
		if d.Problem != "" {
			found += ": " + d.Problem
		}
		return Result{fencingCheck, state, "reservation-" + string(d.State), d.Name, found, fix}
	}
	switch {
	case d.State == fence.Protected && d.Problem != "":
		return result(Error, d.Name+" is reserved, but has a problem", "check the paths to the disk; "+inspect+" shows its keys")
	case d.State == fence.Failed && enabled:
		return result(Error, "storage fencing has failed on "+d.Name, inspect+" shows its keys")
	case d.State == fence.Failed:
		return result(Warning, d.Name+" may refuse this node's writes", inspect+" shows its keys")
	case d.State == fence.Protected || !enabled:
		return Result{State: OK}
	case d.State == fence.Lost && d.Problem != "" && len(d.Keys) == 0:
		return result(Error, d.Name+" has lost its reservation, so a dead node can write to it", "change the disk's setup and check it with "+inspect)
	case d.State == fence.Lost && len(d.Missing) > 0:
		return result(Error, d.Name+" has lost its reservation, so a dead node can write to it", "wait some seconds; if that does not help, "+addKeys)
	case d.State == fence.Lost:
		return result(Error, d.Name+" has lost its reservation, so a dead node can write to it", "the nodes reserve it again within seconds; if not: "+reserve)
	case d.State == fence.Unsupported:
		return result(Warning, "storage fencing cannot protect "+d.Name, "change the disk's setup and check it with "+inspect+", or type o2cb_ctl configure --storage-fencing=false")
	case d.State == fence.Waiting && len(d.Missing) > 0:
		return result(Warning, d.Name+" is not reserved yet, because it has no key of "+missing, addKeys)
	}
	return result(Warning, d.Name+" is not reserved yet", "wait some seconds, then type o2cb_ctl fence")
}

// deviceTime limits the test of the fence devices. They are tested in parallel.
const deviceTime = 20 * time.Second

// fencedNodes returns the nodes that were fenced or are suspected.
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
		results = append(results, Result{fencingCheck, Warning, problemcode.NodeFenced, e.Node,
			fmt.Sprintf("%s was fenced at %s: %s", e.Node, e.Time.Local().Format(time.DateTime), how),
			fix + "; if it is running, start its cluster and mount its volumes"})
	}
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
		results = append(results, Result{fencingCheck, Warning, problemcode.NodeSuspected, node, found, fix})
	}
	return results
}

func isFenced(f fence.Report, node string) bool {
	return slices.ContainsFunc(f.Fenced, func(e fence.Event) bool { return e.Node == node })
}

func deviceOf(f fence.Report, node string) (fence.Device, bool) {
	i := slices.IndexFunc(f.Devices, func(d fence.Device) bool { return d.Node == node })
	if i < 0 {
		return fence.Device{}, false
	}
	return f.Devices[i], true
}

// failedDevices returns the fence devices that have failed the service's check.
func failedDevices(f fence.Report) []Result {
	var results []Result
	for _, d := range f.Devices {
		if d.State == fence.DeviceFailed {
			results = append(results, deviceFailure(f, d))
		}
	}
	return results
}

// networkFix returns the advice for a device's problem if the network is at fault, and otherwise "".
func networkFix(d fence.Device) string {
	_, advice, _ := strings.Cut(d.Problem, "automatically; ") // an older service has no Fix
	return cmp.Or(d.Fix, advice)
}

// deviceFailure is a warning, because the kernel's timeout still applies.
func deviceFailure(f fence.Report, d fence.Device) Result {
	node, problem := d.Node, d.Problem
	fix := "check the device and " + fencefile.Dir + "/" + node + ", then type o2cb_ctl fence --test " + node
	if advice := networkFix(d); advice != "" {
		problem, fix = strings.TrimSuffix(problem, "; "+advice), advice
	}
	return Result{fencingCheck, Warning, "fence-device-failed", node,
		"this node cannot switch " + node + " off, so a failover " + withoutDevice(f, node) + ": " + problem, fix}
}

// fenceDevices checks whether this node can switch the others off. It says nothing about a cluster without fence devices.
func (e *examination) fenceDevices(ctx context.Context) []Result {
	f := e.status.Fencing
	results := fencedNodes(f)
	with, without, unreadable := e.fenceFiles()
	if unreadable && len(f.Devices) == 0 {
		return append(results, Result{fencingCheck, Unknown, "fence-device-unknown", "", "which nodes have a fence device", "run as root"})
	}
	folder, _ := fencefile.Read(e.root) // nil without root
	for _, name := range folder.Misnamed(slices.Concat(with, without)) {
		results = append(results, Result{fencingCheck, Warning, "fence-file-misnamed", name,
			fencefile.Dir + "/" + name + " is ignored, because no node has this name",
			"if it describes a fence device, rename it to the name of its node: " + strings.Join(without, " or ")})
	}
	if len(with) == 0 {
		return results
	}
	results = append(results, e.testDevices(ctx, with)...)
	for _, d := range f.Devices {
		if d.DrillPending && d.State != fence.DeviceFailed && !isFenced(f, d.Node) {
			results = append(results, Result{fencingCheck, Warning, "fence-device-unproven", d.Node,
				"the fence device of " + d.Node + " has not been proven: no drill has shown that it switches the right machine off",
				fmt.Sprintf("type o2cb_ctl fence %s, then o2cb_ctl fence --on %[1]s; this switches %[1]s off without a shutdown, so move its services first", d.Node)})
		}
	}
	for _, node := range without {
		results = append(results, Result{fencingCheck, Warning, "fence-device-missing", node,
			node + " has no fence device, although other nodes have one; a failover from it " + withoutDevice(f, node),
			"write " + fencefile.Dir + "/" + node + " on every node, then type o2cb_ctl fence --test " + node})
	}
	if e.status.Online && !f.Running {
		results = append(results, Result{fencingCheck, Warning, problemcode.FenceServiceStopped, "",
			"the service o2cb-fence does not run, so this node does not switch a dead node off", startFence})
	}
	return append(results, e.fenceSetting()...)
}

// fenceFiles returns the nodes with and without a fence file.
func (e *examination) fenceFiles() (with, without []string, unreadable bool) {
	var nodes []string
	if c := e.status.Cluster; c != nil {
		for _, n := range c.Nodes {
			nodes = append(nodes, n.Name)
		}
	} else if e.wanted != nil {
		for _, n := range e.wanted.Nodes {
			nodes = append(nodes, n.Name)
		}
	}
	for _, node := range nodes {
		_, err := os.Lstat(e.path(fencefile.Dir + "/" + node))
		_, listed := deviceOf(e.status.Fencing, node)
		switch {
		case err == nil || listed && !errors.Is(err, fs.ErrNotExist): // the service lists a removed file for some seconds
			with = append(with, node)
		case errors.Is(err, fs.ErrPermission):
			unreadable = true
		default:
			without = append(without, node)
		}
	}
	return with, without, unreadable
}

// testDevices asks the devices of some nodes. Without Options.TestFenceDevice it reports what the service has found.
func (e *examination) testDevices(ctx context.Context, nodes []string) []Result {
	f := e.status.Fencing
	if e.TestFenceDevice == nil {
		results := failedDevices(f)
		for _, d := range f.Devices {
			if d.State == fence.DeviceUnchecked && !isFenced(f, d.Node) {
				results = append(results, Result{fencingCheck, Unknown, "fence-device-unknown", d.Node,
					"whether the fence device of " + d.Node + " works", "as root, type o2cb_ctl fence --test " + d.Node})
			}
		}
		return results
	}
	ctx, cancel := context.WithTimeout(ctx, deviceTime)
	defer cancel()
	results := make([]Result, len(nodes))
	var tests sync.WaitGroup
	for i, node := range nodes {
		tests.Go(func() { results[i] = e.testDevice(ctx, node) })
	}
	tests.Wait()
	return results
}

func (e *examination) testDevice(ctx context.Context, node string) Result {
	r, err := e.TestFenceDevice(ctx, node)
	if v, is := errors.AsType[*trust.Violation](err); is {
		if d, _ := deviceOf(e.status.Fencing, node); d.State == fence.DeviceFailed {
			return deviceFailure(e.status.Fencing, d)
		} else if v.Place != v.Path { // the check of permissions names the folder, once for all nodes
			return Result{fencingCheck, Unknown, "fence-device-unknown", node,
				"whether the fence device of " + node + " works", "correct the permissions, then type o2cb_ctl fence --test " + node}
		}
		return Result{fencingCheck, Warning, "fence-device-unknown", node, "the fence device of " + node + " was not tested: " + v.Problem(), v.Fix()}
	}
	if err != nil {
		problem := err.Error()
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			problem = fmt.Sprintf("no answer within %.0f s", deviceTime.Seconds())
		}
		failure := deviceFailure(e.status.Fencing, fence.Device{Node: node, Problem: problem})
		failure.Found = "the fence device of " + node + " fails its test: " + problem
		return failure
	}
	// The service runs the agent with fewer privileges, and may have met a failure that has ended since.
	if d, _ := deviceOf(e.status.Fencing, node); networkFix(d) != "" {
		return deviceFailure(e.status.Fencing, d)
	} else if d.State == fence.DeviceFailed {
		return Result{fencingCheck, Warning, "fence-device-failed", node,
			"the fence device of " + node + " answers now, but has failed the last check of the service: " + d.Problem,
			"the service repeats its check; journalctl -t o2cb-fence shows the result"}
	}
	state := map[bool]string{true: "on", false: "off"}[r.On]
	return passed(fencingCheck, fmt.Sprintf("%s says that %s is %s (%.1f s)", r.Agent, node, state, r.Took.Seconds()))
}

// fenceSetting says what O2CB_FENCE_AFTER means, and warns if an upgrade would erase it.
func (e *examination) fenceSetting() []Result {
	after := cmp.Or(e.status.Fencing.FenceAfter, settings.DefaultFenceAfter)
	r := passed(fencingCheck, "a node with a fence device is switched off after "+after+" s of silence")
	seconds, _ := strconv.Atoi(after)
	knowsDeadTime := e.status.Cluster != nil && 0 < e.status.Cluster.Timing.DeadTimeS
	if knowsDeadTime && e.status.Cluster.Timing.DeadTimeS <= seconds {
		r = Result{fencingCheck, Warning, "fence-after-too-long", "",
			fmt.Sprintf("no node is switched off automatically, because %s=%s is not below the dead time of %d s", settings.FenceAfter, after, e.status.Cluster.Timing.DeadTimeS),
			"choose a lower value or never, and type on every node: o2cb_ctl configure --fence-after VALUE"}
	}
	switch after {
	case settings.DryRun:
		r = Result{fencingCheck, Warning, "fence-dry-run", "",
			"automatic fencing is a dry run: this node only logs that it would switch a node off",
			"if o2cb_ctl history shows no false alarm, type on every node: o2cb_ctl configure --fence-after " + settings.DefaultFenceAfter}
	case settings.Never:
		r.Found = "automatic fencing is off: a node is only switched off on command"
	case settings.DefaultFenceAfter:
		return []Result{r}
	}
	return append([]Result{r}, e.erasedByUpgrade(settings.FenceAfter+"="+after, "this node then switches nodes off after "+settings.DefaultFenceAfter+" s of silence")...)
}

// erasedByUpgrade warns if an upgrade would erase a setting.
func (e *examination) erasedByUpgrade(setting, effect string) []Result {
	// The postinst script of Debian's ocfs2-tools rewrites /etc/default/o2cb with the variables that it knows.
	path, _ := settings.Path(e.root)
	if _, err := os.Stat(e.path("var/lib") + "/dpkg/info/ocfs2-tools.postinst"); err != nil || path != e.path("etc/default/o2cb") { // lintian reports the whole path
		return nil
	}
	return []Result{{fencingCheck, Warning, "erased-by-upgrade", setting,
		"the next upgrade of ocfs2-tools erases " + setting + " from /etc/default/o2cb; " + effect,
		"mkdir -p /etc/sysconfig && cp -n /etc/default/o2cb /etc/sysconfig"}}
}
