// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/address"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/distribution"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/nfsd"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/state"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// Check looks for problems that would keep the package from running on this node, or make its
// clients lose their locks. It also refuses the hazards that Start only warns of, unless it is called
// by a line of clinit's table. The error has a line for each problem.
func (p *Package) Check() error {
	s, list, err := p.load()
	if err != nil {
		return err
	}
	p.warnOfForeign(s)
	p.warnOfChanges(s, list)
	// clinit runs the check before each start, and a hazard must not prevent a failover.
	return p.check(s, list, resolveHosts(s, list, false), os.Getenv("CLINIT_GROUP") == "")
}

// Ready is like Check, but prints nothing, and also fails if this node cannot resolve the name of a client. After a
// move to this node, that client would lose its access.
// It leaves the files of other users to Untrusted, unless the settings are proposed.
func (p *Package) Ready() error {
	s, list, err := p.load()
	if err != nil {
		return err
	}
	hosts := resolveHosts(s, list, false)
	unresolved, _ := hosts.omissions(list)
	hazards := mistakes
	if p.proposed != "" {
		hazards = p.hazards
	}
	return p.refuse(p.problems(s, list), hosts.problems, hazards(s, list), unresolved)
}

// problems returns what keeps the package from starting.
func (p *Package) problems(s *settings.Settings, list *exports.List) []string {
	return slices.Concat(p.checkPrograms(s), p.checkOptions(list), p.checkOtherServers(s), checkDirectories(s), p.checkState(s), checkAddresses(s), checkNames(s))
}

func (p *Package) check(s *settings.Settings, list *exports.List, hosts resolved, strict bool) error {
	err := p.refuse(p.problems(s, list), hosts.problems)
	if strict {
		err = errors.Join(err, p.refuse(p.hazards(s, list)))
	} else {
		p.warn(p.hazards(s, list))
	}
	p.warn(hosts.omissions(list))
	p.warnOfOtherPackages(s)
	p.warnOfRisks(s, list)
	if err != nil {
		return err
	}
	if s.NFSv3 {
		_, err = fmt.Fprintf(p.out, "%s: after a move no client gets a new lock for %d s, since NFSv3 clients do not say when they are back; "+
			"without NFSV3 that ends with the last one\n", p.name, (min(s.Grace, nfsd.MaxV3Grace)+9)/10*10)
	} else {
		_, err = fmt.Fprintf(p.out, "%s: after a move new locks wait until all clients are back, for %d s at most\n", p.name, s.Grace)
	}
	return err
}

// refuse returns an error with a line for each problem, or nil.
func (p *Package) refuse(problems ...[]string) error {
	var all []error
	for _, problem := range slices.Concat(problems...) {
		all = append(all, errors.New(p.name+": "+problem))
	}
	return errors.Join(all...)
}

// warn logs what refuse would return.
func (p *Package) warn(problems ...[]string) {
	for _, problem := range slices.Concat(problems...) {
		p.logf("%s: %s", p.name, problem)
	}
}

func (p *Package) checkPrograms(s *settings.Settings) (problems []string) {
	system := distribution.Of(p.root)
	paths := []string{distribution.Nfsd, distribution.Mountd, distribution.Exportfs, distribution.Nfsdcld}
	if s.NFSv3 {
		paths = append(paths, distribution.Statd, distribution.Notifier)
	}
	for _, path := range paths {
		if unix.Access(p.path(path), unix.X_OK) != nil {
			problems = append(problems, path+" is missing: install "+system.Package)
		}
	}
	if s.NFSv3 && getent("passwd", system.User) == "" {
		problems = append(problems, "the user "+system.User+" is missing: reinstall "+system.Package+" and the packages that it needs")
	}
	names := []string{"ip", "rpcinfo"}
	if s.Namespace && s.NFSv3 {
		names = append(names, rpcbind)
	}
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			problems = append(problems, name+" is missing: install it, or add its directory to PATH")
		}
	}
	hasModule := func(name string) bool { return program.Do(time.Minute, "modprobe", "-n", "-q", name) == nil }
	if !procfs.New(p.root).Knows("nfsd") && !hasModule("nfsd") {
		problems = append(problems, "this kernel has no NFS server: install its module nfsd, or boot a kernel that has it")
	}
	if s.Namespace && !hasModule("ipvlan") {
		problems = append(problems, "this kernel has no ipvlan, which NAMESPACE=yes needs")
	}
	for _, dir := range []string{filepath.Dir(p.exportsLink()), p.path("var/lib/nfs")} {
		if !s.Namespace && isReadOnly(dir) {
			problems = append(problems, dir+" is read-only, and the list of exports is kept there: mount it with rw")
		}
	}
	return problems
}

func isReadOnly(dir string) bool { return errors.Is(unix.Access(dir, unix.W_OK), unix.EROFS) }

// checkOptions looks for options that are newer than this node's exportfs. It has no dry run and prints no
// version, but its file contains the name of each option that it knows.
func (p *Package) checkOptions(list *exports.List) (problems []string) {
	for _, option := range []string{"security_label", "xprtsec", "reexport", "sign_fh"} {
		if !list.Uses("^" + option + "(=|$)") {
			continue
		}
		if text, err := os.ReadFile(p.path(distribution.Exportfs)); err == nil && !bytes.Contains(text, []byte(option)) {
			problems = append(problems, distribution.Exportfs+" does not know the option "+option+": remove it from EXPORT, or upgrade "+distribution.Of(p.root).Package)
		}
	}
	return problems
}

// checkDirectories checks that the exported directories exist, and are the same on every node.
func checkDirectories(s *settings.Settings) (problems []string) {
	for _, dir := range s.Directories() {
		problems = append(problems, checkShared(dir)...)
	}
	return problems
}

func checkShared(dir string) []string {
	var fs unix.Statfs_t
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return []string{dir + " is not a directory: mount its volume, or make it"}
	} else if unix.Statfs(dir, &fs) != nil || fs.Type != unix.OCFS2_SUPER_MAGIC {
		return []string{dir + " is not on OCFS2, so that another node does not have it: mount the volume"}
	}
	return nil
}

// checkState checks that the lock in STATE excludes the other nodes, and that root can safely write there.
func (p *Package) checkState(s *settings.Settings) (problems []string) {
	if err := state.Dir(s.State).CheckLinks(); err != nil {
		return []string{err.Error()}
	}
	dir := s.State
	if _, err := os.Lstat(dir); err != nil {
		dir = filepath.Dir(dir) // the first start makes it
	}
	problems = checkShared(dir)
	if m, found := p.mountOf(dir); found && slices.Contains(m.Options, "localflocks") {
		problems = append(problems, fmt.Sprintf("the volume of %s is mounted with localflocks, so that two nodes could serve %s: mount it without that option", s.State, p.name))
	}
	if isReadOnly(dir) {
		problems = append(problems, "the volume of "+s.State+" is read-only: mount it with rw")
	}
	return problems
}

// checkAddresses checks that this node has an interface for each address. Another node may be using
// the address now.
func checkAddresses(s *settings.Settings) (problems []string) {
	for _, a := range s.Addresses {
		prefix, link, err := address.Locate(a)
		if err != nil {
			problems = append(problems, err.Error())
		} else if prefix.Addr().Is6() && !s.Namespace {
			if off, _ := smallfile.Read("/proc/sys/net/ipv6/conf/" + link.Name + "/disable_ipv6"); off != "0" {
				problems = append(problems, "IPv6 is off on "+link.Name+": turn it on, or remove ADDRESS="+a)
			}
		}
	}
	return problems
}

// checkNames checks the names by which clients know the server.
func checkNames(s *settings.Settings) (problems []string) {
	if known := state.Dir(s.State).Scope(); known != "" && known != s.Scope {
		problems = append(problems, fmt.Sprintf("clients know this server as %s and would lose their locks to one called %s: write SCOPE=%[1]s", known, s.Scope))
	}
	if !s.NFSv3 {
		return problems
	}
	for _, ip := range s.IPs() {
		if getent("hosts", ip) == "" {
			problems = append(problems, ip+" has no name, so that NFSv3 clients would not hear of a move and lose their locks: write one into /etc/hosts")
		}
	}
	if !s.Namespace && !rpcbindAnswers() {
		problems = append(problems, "rpcbind does not answer: systemctl enable --now rpcbind")
	}
	return problems
}
