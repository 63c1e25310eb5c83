// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/nfsd"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/state"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Status prints whether the package is served on this node, and its exports. It reports whether the
// package is served here and works. Warnings and errors in the current settings do not change that.
func (p *Package) Status() bool {
	p.warnOfCommitFault() // first, because the rest can wait for a volume
	works := false
	if !p.served() {
		fmt.Fprintf(p.out, "%s is not served here\n", p.name)
	} else if err := p.clientsWait(); err != nil {
		fmt.Fprintf(p.out, "%s is served here, but does not work: %v\n", p.name, err)
		return false // the checks below could wait for the same disk
	} else if table, err := p.workingExports(); err != nil {
		fmt.Fprintf(p.out, "%s is served here, but does not work: %v\n", p.name, err)
	} else {
		works = true
		fmt.Fprintf(p.out, "%s is served here, with these exports:\n%s", p.name, table)
	}
	if s, list, err := p.loadCurrent(); err != nil {
		p.log(err.Error())
	} else {
		p.warn(p.hazards(s, list))
		p.warn(resolveHosts(s, list, false).omissions(list))
		p.warnOfRisks(s, list)
		p.warnOfChanges(s, list)
	}
	return works
}

// workingExports returns the active exports, or the fault if the package does not work.
func (p *Package) workingExports() (table exports.Table, err error) {
	s, err := p.activeSettings()
	if err != nil {
		return "", err
	}
	if err := p.health(s, probes{}); err != nil {
		return "", err
	}
	err = p.inside(func() (err error) { table, err = activeTable(); return err })
	return table, err
}

// Clients prints which machines have mounted the package, and which files they have open or locked.
func (p *Package) Clients() error {
	s, err := p.servedSettings()
	if err != nil {
		return err
	}
	var text strings.Builder
	for _, c := range p.v4Clients() {
		fmt.Fprintln(&text, c.Address, c.Name)
		for _, file := range c.Files() {
			fmt.Fprintln(&text, " ", file)
		}
	}
	if s.NFSv3 {
		holders, err := state.Dir(s.State).Holders()
		if err != nil {
			return err
		}
		for _, name := range holders {
			fmt.Fprintln(&text, name, "NFSv3, with locks")
		}
	}
	_, err = io.WriteString(p.out, text.String())
	return err
}

// v4Clients returns the NFSv4 clients of the package. Outside a namespace it reads /proc/fs/nfsd.
func (p *Package) v4Clients() []nfsd.Client {
	if n := p.namespace(); n.Exists() {
		return n.Server().Clients()
	}
	return nfsd.Server{Control: p.path(nfsd.Proc)}.Clients()
}

// warnOfTwins warns if two machines use the same NFSv4 client name. The server treats them as one client, so
// each cancels the other's locks. The file "names" has the pairs of address and name seen so far, so each pair
// is reported only once.
func (p *Package) warnOfTwins() {
	before, _ := os.ReadFile(p.run("names")) // missing at first
	known := map[string][]string{}
	for line := range strings.Lines(string(before)) {
		address, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		known[name] = append(known[name], address)
	}
	lines := before
	for _, c := range p.v4Clients() {
		others := known[c.Name]
		if slices.Contains(others, c.Address) {
			continue
		}
		if len(others) > 0 {
			p.logf("%s: %s and %s both use the client name %s, and cancel each other's locks: set nfs4_unique_id of the module nfs on one of them",
				p.name, c.Address, strings.Join(others, ", "), c.Name)
		}
		known[c.Name] = append(others, c.Address)
		lines = fmt.Appendln(lines, c.Address, c.Name)
	}
	if len(lines) > len(before) {
		_ = smallfile.Write(p.run("names"), lines, 0o644) // the package may have been stopped
	}
}
