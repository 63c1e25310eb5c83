// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/nbd/diskserver"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file checks whether a machine can use watchdog fencing, with which a node resets itself soon after it has lost
// both its disks and the network. That needs storage fencing, the kernel's software watchdog (softdog), and disks
// that no node of the cluster serves.

// WatchdogPrice returns the warning about the risks of watchdog fencing, for a timeout in seconds.
func WatchdogPrice(timeout int) string {
	return fmt.Sprintf("A node resets itself if it loses its disks and the network together, or is paused, for about %d seconds.\n"+
		"If one switch carries both, its outage resets all nodes.", timeout-1)
}

// Watchdog is the setting of watchdog fencing on a machine, and what it depends on.
type Watchdog struct {
	Timeout   int // in seconds; 0: off
	NoSoftdog bool
	Disks     []WatchdogDisk
}

// WatchdogDisk is a disk that the machine uses, or is about to use.
type WatchdogDisk struct {
	Name        string
	Unsupported string       // why it cannot be reserved
	Servers     []netip.Addr // the addresses of the machines that serve it over the network
	ServedHere  bool         // one of Servers is this machine
}

// InspectWatchdog returns the state of watchdog fencing without reading any disk. It takes the disks in use from the
// report of the service o2cb-fence, which repeats all checks while it runs.
func InspectWatchdog(root string) *Watchdog {
	report, w := fence.Status(root), &Watchdog{NoSoftdog: lacksSoftdog(root)}
	if report.Watchdog != nil {
		w.Timeout = report.Watchdog.Timeout
	}
	for _, d := range report.Disks {
		if d.State != fence.Unsupported {
			d.Problem = ""
		}
		w.addDisk(root, d.Name, d.Problem, d.Devices...)
	}
	return w
}

func (w *Watchdog) addDisk(root, name, unsupported string, devices ...string) {
	d := WatchdogDisk{Name: name, Unsupported: unsupported}
	for _, device := range devices {
		d.Servers = append(d.Servers, diskserver.Addresses(root, device)...)
	}
	d.ServedHere = slices.ContainsFunc(d.Servers, diskserver.Local)
	w.Disks = append(w.Disks, d)
}

// lacksSoftdog reports whether the running kernel is known to have no softdog.
func lacksSoftdog(root string) bool {
	if _, err := os.Stat(filepath.Join(root, "sys/module/softdog")); err == nil {
		return false
	}
	release, _ := smallfile.Read(filepath.Join(root, "proc/sys/kernel/osrelease"))
	for _, list := range []string{"modules.dep", "modules.builtin"} {
		if text, err := smallfile.Read(filepath.Join(root, "lib/modules", release, list)); err != nil ||
			strings.Contains(text, "/softdog.ko") {
			return false
		}
	}
	return true
}

// Obstacles returns why the machine cannot use watchdog fencing with the settings f. nodes has the known addresses of
// each node of the cluster.
func (w *Watchdog) Obstacles(f Fencing, nodes map[string][]netip.Addr) (all []Note) {
	add := func(what, fix string) {
		all = append(all, Note{Found: "watchdog fencing is not possible: " + what, Fix: fix})
	}
	const moveDisk = "serve the disk from a machine outside the cluster, or leave out --watchdog-fencing"
	names := slices.Sorted(maps.Keys(nodes))
	for _, d := range w.Disks {
		server := slices.IndexFunc(names, func(name string) bool {
			return slices.ContainsFunc(d.Servers, func(a netip.Addr) bool { return slices.Contains(nodes[name], a) })
		})
		switch {
		case server >= 0:
			add(fmt.Sprintf("the node %s serves %s, so its failure would reset the other nodes", names[server], d.Name), moveDisk)
		case d.ServedHere:
			add(fmt.Sprintf("this node serves %s, so its failure would reset the other nodes", d.Name), moveDisk)
		case d.Unsupported != "":
			add(d.Name+" cannot be reserved: "+d.Unsupported, WatchdogDiskFix)
		}
	}
	if w.NoSoftdog {
		add("the kernel has no module softdog",
			"start a kernel with CONFIG_SOFT_WATCHDOG, or leave out --watchdog-fencing")
	}
	if !f.Storage {
		add(settings.StorageFencing+" is not true", "add --storage-fencing")
	}
	if f.IfDeclaredDead == settings.Warn {
		add(settings.IfDeclaredDead+" is warn, which forbids a reset",
			"first type: o2cb_ctl configure --if-declared-dead reset")
	}
	return all
}

// WatchdogDiskFix is the advice for a disk that storage fencing cannot protect.
const WatchdogDiskFix = "use a disk with reservations, or leave out --watchdog-fencing"

// independentAddresses returns the local addresses whose network the device does not use. It returns nil on a machine
// that is or may be virtual, because virtual adapters do not show the real paths.
func (m *Machine) independentAddresses(ctx context.Context, device string) []netip.Addr {
	all := slices.DeleteFunc(addresses(), func(a netip.Addr) bool { return !diskserver.Avoids(m.root, device, a) })
	if len(all) == 0 {
		return nil
	}
	// systemd-detect-virt exits with 1 on a real machine.
	exit, is := errors.AsType[*exec.ExitError](m.run(ctx, "systemd-detect-virt", "--quiet"))
	if !is || exit.ExitCode() != 1 {
		return nil
	}
	return all
}
