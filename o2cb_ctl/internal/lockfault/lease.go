// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// listTimeout bounds the listing of the domains, which blocks while a process joins or leaves one.
const listTimeout = 500 * time.Millisecond

// taggedLease is a lease that this node has taken with PassOn. Its tag is a file in the domain that marks it as
// such.
type taggedLease struct {
	target
	path string      // the path of its tag
	tag  os.FileInfo // each release removes the tag, so another file there means another ownership
}

// abandonedLeases finds the leases with PassOn that this node still has, although no process has them open.
func (m machine) abandonedLeases(ctx context.Context, domains []string) (faults []Fault, err error) {
	leases := m.taggedLeases(domains)
	// Look twice, because a lease may be on its way to its next holder.
	for _, pause := range []time.Duration{0, confirmAfter} {
		if len(leases) == 0 {
			return nil, nil
		}
		time.Sleep(pause)
		mayBeHeld, err := m.mayBeHeld(ctx)
		if err != nil {
			return nil, err
		}
		leases = slices.DeleteFunc(leases, func(l taggedLease) bool { return mayBeHeld(l.target) || l.wasReleased() })
	}
	for _, l := range leases {
		found := fmt.Sprintf("the owner of lease %q in domain %q has ended, but no other node can take the lease",
			l.name, l.domain)
		faults = append(faults,
			newFault("lease-abandoned", l.domain, found, "o2cb_ctl locks --pass-on "+shellword.Quote(l.domain)))
	}
	return faults, nil
}

// wasReleased reports whether the lease has been released since its tag was found.
func (l taggedLease) wasReleased() bool {
	tag, err := os.Stat(l.path)
	return err != nil || !os.SameFile(tag, l.tag)
}

// leaseDomains returns the domains that may have leases, and can be listed now.
func (m machine) leaseDomains(ctx context.Context, sleepers []sleeper) []string {
	domains, _ := patience.AbandonAfter(ctx, listTimeout, os.ErrDeadlineExceeded, func() ([]string, error) {
		return smallfile.Directories(m.status.Stack.DLMFS)
	})
	return slices.DeleteFunc(domains, func(domain string) bool {
		// A sleeping unlink keeps the directory locked, perhaps forever. Each attempt to list it would then block a
		// thread.
		isLocked := slices.ContainsFunc(sleepers, func(s sleeper) bool {
			return s.unlinks && s.lock.mayBe(target{domain: domain})
		})
		return isLocked || domain == peers.DomainName
	})
}

// taggedLeases returns the leases in the domains that have a tag.
func (m machine) taggedLeases(domains []string) (leases []taggedLease) {
	mount := m.status.Stack.DLMFS
	for _, domain := range domains {
		if domain == owner.DomainName { // clinit's leases never use PassOn
			continue
		}
		names, _ := dlmfs.TaggedLeases(filepath.Join(mount, domain)) // the node may have left it
		for _, name := range names {
			path := filepath.Join(mount, domain, dlmfs.PassOnTag(name))
			if tag, err := os.Stat(path); err == nil {
				leases = append(leases, taggedLease{named(domain, name), path, tag})
			}
		}
	}
	return leases
}
