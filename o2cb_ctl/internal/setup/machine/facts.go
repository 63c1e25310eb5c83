// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/sys/mountinfo"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Question says what a machine is to report about.
type Question struct {
	Nodes []string // the names of all nodes
	Disk  string   // "": none
	Mount string   // the mount point
}

// Facts is what one machine reports.
type Facts struct {
	Version   string // of this program
	Hostname  string
	Kernel    string
	Clock     time.Time
	NoOCFS2   string   // how to get the kernel's modules; "": they are there
	Missing   []string // programs
	Addresses []netip.Addr
	Names     map[string][]netip.Addr // the nodes as this machine resolves them
	PortUser  string                  // why port 7777 cannot be used; "" if it can
	Online    []string                // the clusters in the kernel
	Cluster   string                  // the text of cluster.conf
	Settings  string                  // that all nodes must have alike
	Boots     string                  // the cluster that starts at each boot
	Disk      Disk
	Mount     MountPoint
}

// MountPoint is the folder where the volume is to be mounted.
type MountPoint struct {
	Device    string // that is mounted there; "": none
	Type      string // of that file system
	Entries   int    // that a mount would hide
	Fstab     string // the first field of its line in fstab
	FstabType string // the file system that this line names
}

// Port is where the nodes of a cluster reach each other.
const Port = "7777"

// Look returns what this machine has.
func Look(ctx context.Context, q Question) (Facts, error) {
	f := Facts{Version: cli.Version(), Clock: time.Now(), Names: map[string][]netip.Addr{}}
	var err error
	if f.Hostname, err = os.Hostname(); err != nil {
		return f, err
	}
	if f.Kernel, err = smallfile.Read("/proc/sys/kernel/osrelease"); err != nil {
		return f, err
	}
	if exec.CommandContext(ctx, "modinfo", "ocfs2", "ocfs2_dlmfs", "ocfs2_stack_o2cb").Run() != nil {
		f.NoOCFS2 = stack.KernelPackage("/")
	}
	for _, program := range []string{"mkfs.ocfs2", "mount.ocfs2", "blkid"} {
		if _, err := exec.LookPath(program); err != nil {
			f.Missing = append(f.Missing, program)
		}
	}
	f.resolve(ctx, q.Nodes)
	f.Addresses = addresses()
	if listener, err := net.Listen("tcp4", ":"+Port); err != nil {
		f.PortUser = err.Error()
	} else {
		_ = listener.Close()
	}
	clusters, _ := os.ReadDir("/sys/kernel/config/cluster")
	for _, c := range clusters {
		f.Online = append(f.Online, c.Name())
	}
	config, err := build.Read("/")
	if err != nil {
		return f, err
	}
	f.Cluster, f.Settings = config.Cluster, config.Settings
	if s, _, _, err := settings.LoadMachine("/"); err == nil && s.Enabled {
		f.Boots = s.BootCluster
	}
	if q.Disk == "" {
		return f, nil
	}
	f.Disk = lookAtDisk(ctx, q.Disk)
	f.Mount, err = lookAtMountPoint(q.Mount)
	return f, err
}

// resolve looks up the nodes, all at the same time: each may take until its limit.
func (f *Facts) resolve(ctx context.Context, names []string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var wait sync.WaitGroup
	found := make([][]netip.Addr, len(names))
	for i, name := range names {
		wait.Go(func() { found[i], _ = net.DefaultResolver.LookupNetIP(ctx, "ip4", name) })
	}
	wait.Wait()
	for i, name := range names {
		for _, a := range found[i] {
			if a = a.Unmap(); !a.IsLoopback() {
				f.Names[name] = append(f.Names[name], a)
			}
		}
	}
}

// addresses returns those of this machine at which others can reach it.
func addresses() (found []netip.Addr) {
	all, _ := net.InterfaceAddrs()
	for _, one := range all {
		prefix, err := netip.ParsePrefix(one.String())
		if err == nil && prefix.Addr().Is4() && !prefix.Addr().IsLoopback() && !prefix.Addr().IsLinkLocalUnicast() {
			found = append(found, prefix.Addr())
		}
	}
	return found
}

func lookAtMountPoint(path string) (MountPoint, error) {
	var m MountPoint
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return m, err
	}
	m.Entries = len(entries)
	mounts, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(path))
	if err != nil {
		return m, err
	}
	for _, mount := range mounts {
		m.Device, m.Type = mount.Source, mount.FSType
	}
	lines, err := fstab()
	i := slices.IndexFunc(lines, func(line []string) bool { return line[1] == path })
	if i >= 0 {
		m.Fstab, m.FstabType = lines[i][0], lines[i][2]
	}
	return m, err
}

// Blanks in a mount point are written as numbers: fstab(5).
var (
	escape   = strings.NewReplacer(" ", `\040`, "\t", `\011`, `\`, `\134`)
	unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\134`, `\`)
)

// fstab returns the fields of its lines.
func fstab() (lines [][]string, err error) {
	text, err := os.ReadFile("/etc/fstab")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range strings.Lines(string(text)) {
		if fields := fieldsOf(line); fields != nil {
			lines = append(lines, fields)
		}
	}
	return lines, err
}

// fieldsOf returns the fields of a line in fstab: the device, the mount point, the type and more.
func fieldsOf(line string) []string {
	fields := strings.Fields(line)
	if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
		return nil
	}
	fields[1] = filepath.Clean(unescape.Replace(fields[1]))
	return fields
}
