// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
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
)

// Check looks for problems that would keep the package from running on this node, or make its
// clients lose their locks. The error has a line for each problem.
func (p *Package) Check() error {
	s, list, err := p.load()
	if err != nil {
		return err
	}
	p.warnOfForeign(s)
	return p.check(s, list, resolveHosts(list, false))
}

// Ready is like Check, but prints nothing, and also fails if this node cannot resolve the name of a client. After a
// move to this node, that client would lose its access.
func (p *Package) Ready() error {
	s, list, err := p.load()
	if err != nil {
		return err
	}
	hosts := resolveHosts(list, true)
	for _, host := range list.Hosts() {
		if len(hosts.addresses[host]) == 0 && !host.Restricted {
			hosts.problems = append(hosts.problems, "the NFS client "+host.Name+" cannot be resolved: add it to DNS or /etc/hosts, or write its address in EXPORT")
		}
	}
	return p.problems(s, hosts)
}

func (p *Package) problems(s *settings.Settings, hosts resolved) error {
	return p.refuse(p.checkPrograms(s), p.checkOtherServers(s), p.checkDirectories(s), checkAddresses(s), checkNames(s), hosts.problems)
}

func (p *Package) check(s *settings.Settings, list *exports.List, hosts resolved) error {
	err := p.problems(s, hosts)
	p.warnOfOtherPackages(s)
	p.warnOfRisks(s, list)
	p.warnOfChanges(s, list)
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

func (p *Package) checkPrograms(s *settings.Settings) (problems []string) {
	for _, path := range []string{distribution.Nfsd, distribution.Mountd, distribution.Exportfs, distribution.Nfsdcld} {
		if unix.Access(p.path(path), unix.X_OK) != nil {
			problems = append(problems, path+" is missing: install "+distribution.Of(p.root).Package)
		}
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
	if s.Namespace && program.Do(time.Minute, "modprobe", "-n", "-q", "ipvlan") != nil {
		problems = append(problems, "this kernel has no ipvlan, which NAMESPACE=yes needs")
	}
	return problems
}

// checkDirectories checks that the directories exist, and are the same on every node.
func (p *Package) checkDirectories(s *settings.Settings) (problems []string) {
	parent := filepath.Dir(s.State)
	for _, dir := range append(s.Directories(), parent) {
		var fs unix.Statfs_t
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			problems = append(problems, dir+" is not a directory: mount its volume, or make it")
		} else if unix.Statfs(dir, &fs) != nil || fs.Type != unix.OCFS2_SUPER_MAGIC {
			problems = append(problems, dir+" is not on OCFS2, so that another node does not have it: mount the volume")
		}
	}
	if m, found := p.mountOf(parent); found && slices.Contains(m.Options, "localflocks") {
		problems = append(problems, fmt.Sprintf("the volume of %s is mounted with localflocks, so that two nodes could serve %s: mount it without that option", s.State, p.name))
	}
	return problems
}

// checkAddresses checks that this node has an interface for each address. Another node may be using
// the address now.
func checkAddresses(s *settings.Settings) (problems []string) {
	for _, a := range s.Addresses {
		if _, _, err := address.Locate(a); err != nil {
			problems = append(problems, err.Error())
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
