// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/distribution"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/nfsd"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/internal/procfs"
)

// The names of the daemons' processes, and of their files in /run.
const (
	nfsdcld = "nfsdcld"
	mountd  = "rpc.mountd"
	statd   = "rpc.statd"
	rpcbind = "rpcbind"
)

// daemons returns the daemons that the kernel's server asks. It takes the first answer, so a second
// daemon of the same name would answer for the package's.
func daemons(s *settings.Settings) []string {
	names := []string{nfsdcld, mountd}
	if s.NFSv3 {
		names = append(names, statd)
	}
	if s.NFSv3 && s.Namespace {
		names = append(names, rpcbind)
	}
	return names
}

// endForeign ends the daemons that another server has left running. nfs-server.service only wants
// their units, so "systemctl disable --now nfs-server" does not stop them.
func (p *Package) endForeign(s *settings.Settings) error {
	for _, name := range daemons(s) {
		if d := p.daemon(name); len(d.Foreign()) > 0 {
			p.logf("%s of the system's own NFS server still runs, and would answer for the package's: ending it", name)
			if err := d.EndForeign(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *Package) warnOfForeign(s *settings.Settings) {
	for _, name := range daemons(s) {
		if !s.Namespace && len(p.daemon(name).Foreign()) > 0 {
			p.logf("%s: %s of the system's own NFS server still runs: hanfs start ends it", p.name, name)
		}
	}
}

// checkOtherServers looks for another NFS server in the machine's network namespace.
func (p *Package) checkOtherServers(s *settings.Settings) (problems []string) {
	if s.Namespace {
		return nil
	}
	links, _ := filepath.Glob(p.path("etc/rc[2-5].d/S??nfs-kernel-server"))
	switch started, err := p.startSettings(); {
	case program.Do(time.Minute, "systemctl", "is-enabled", distribution.Unit) == nil:
		problems = append(problems, "the system starts its own NFS server: systemctl disable --now "+distribution.Unit)
	case len(links) > 0 && !exists(p.path("run/systemd/system")): // Debian has these links under systemd too, which ignores them
		problems = append(problems, "the system starts its own NFS server: update-rc.d nfs-kernel-server disable; service nfs-kernel-server stop")
	case exists(p.run("")) && (err != nil || !started.Namespace): // the machine's server is this package's
	case nfsd.Server{Control: p.path(nfsd.Proc)}.Running():
		problems = append(problems, fmt.Sprintf("this machine already serves NFS: systemctl stop %s, or hanfs stop with the name of the other package; "+
			"with NAMESPACE=yes in %s both can be served", distribution.Unit, s.File))
	case p.portInUse():
		problems = append(problems, "another program listens on port 2049: stop it; ss -ltnp names it")
	}
	// The locks of such a mount need the system's own rpc.statd, and there can be only one.
	if mounts := p.v3Mounts(); s.NFSv3 && len(mounts) > 0 && len(p.daemon(statd).Foreign()) > 0 {
		problems = append(problems, "rpc.statd is in use by the NFSv3 mounts of this machine itself, so that it cannot run for the package: "+
			"mount them with vers=4 or nolock: "+strings.Join(mounts, " "))
	}
	return append(problems, p.checkExportFiles()...)
}

// portInUse reports whether a socket listens on TCP port 2049. See proc_net(5).
func (p *Package) portInUse() bool {
	v4, _ := os.ReadFile(p.path("proc/net/tcp"))
	v6, _ := os.ReadFile(p.path("proc/net/tcp6")) // IPv6 may be off
	return regexp.MustCompile(`:0801 0+:0000 0A `).Match(append(v4, v6...))
}

// checkExportFiles looks for other exports, which the package's server would serve too.
func (p *Package) checkExportFiles() (problems []string) {
	files, _ := filepath.Glob(p.path("etc/exports.d/[^.]*.exports"))
	for _, file := range append([]string{p.path("etc/exports")}, files...) {
		text, _ := os.ReadFile(file) // it need not exist
		hasEntries := slices.ContainsFunc(strings.Split(string(text), "\n"), func(line string) bool {
			line = strings.TrimSpace(line)
			return line != "" && line[0] != '#'
		})
		if hasEntries && file != p.exportsLink() {
			problems = append(problems, fmt.Sprintf("%s has entries: move them to EXPORT lines in %s", file, p.settingsFile()))
		}
	}
	return problems
}

// v3Mounts returns the NFSv3 mounts of this machine that use locks.
func (p *Package) v3Mounts() (targets []string) {
	mounts, _ := procfs.New(p.root).Here("nfs")
	for _, m := range mounts {
		if slices.Contains(m.Options, "vers=3") && !slices.Contains(m.Options, "nolock") {
			targets = append(targets, m.Target)
		}
	}
	return targets
}

// warnOfOtherPackages names what two packages have in common. The settings of one are often a copy
// of the other's.
func (p *Package) warnOfOtherPackages(s *settings.Settings) {
	files, _ := filepath.Glob(p.path("etc/hanfs/[^.]*.conf"))
	for _, file := range files {
		other, err := settings.Load(file, p.name)
		if err != nil || file == s.File {
			continue
		}
		theirs := append(other.IPs(), other.State)
		for _, value := range append(s.IPs(), s.State) {
			if slices.Contains(theirs, value) {
				p.logf("%s: %s is in %s too: two packages cannot be served with the same address or STATE", p.name, value, file)
			}
		}
		for _, mine := range s.Directories() {
			for _, dir := range other.Directories() {
				if a, b := exports.RealPath(mine), exports.RealPath(dir); procfs.Within(a, b) || procfs.Within(b, a) {
					p.logf("%s: %s overlaps %s in %s, so two clients can get the same lock: export both from one package", p.name, mine, dir, file)
				}
			}
		}
	}
}
