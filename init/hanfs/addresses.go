// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/address"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/internal/sys/netif"
)

// Addresses returns the package's addresses in the form ADDRESS[/LENGTH][@INTERFACE]. While this node serves the
// package, they are those of its start.
func (p *Package) Addresses() ([]string, error) {
	s, err := p.activeSettings()
	if err != nil {
		return nil, err
	}
	return s.Addresses, nil
}

// VanishedAddresses returns the addresses that this machine lacks although it serves the package. It does not look
// into the package's own namespace.
func (p *Package) VanishedAddresses() []string {
	if !p.served() || p.namespace().Exists() {
		return nil
	}
	s, err := p.activeSettings()
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(s.IPs(), func(ip string) bool {
		_, _, err := address.Find(ip)
		return !errors.Is(err, address.ErrNotHere)
	})
}

// ObeyFreeze makes Monitor call frozen before it adds a lost address again. Monitor adds nothing while that returns
// true or an error.
func (p *Package) ObeyFreeze(frozen func() (bool, error)) { p.frozen = frozen }

// errGone marks the fault of a missing address, which is the only one that a restorer can repair.
var errGone = errors.New("is gone")

const (
	// The monitor gives up if an address needs more than maxRepairs repairs within repairWindow. clinit counts
	// the repairs of its own groups in the same way.
	repairPeriod = 10 * time.Second // all repairs within this time count as one
	maxRepairs   = 5
	repairWindow = 10 * time.Minute

	// obstacleLimit is how long an address may wait for its link. DHCP needs some seconds after "netplan apply".
	obstacleLimit = 30 * time.Second

	// retryPause is the time until the monitor's next check, after it has found an address missing.
	retryPause = 250 * time.Millisecond
)

// restorer adds the addresses of a served package again when another program has removed them. systemd-networkd does
// that whenever it restarts or reconfigures a link.
type restorer struct {
	*Package
	obstacle func() error // returns why the network is not ready for the addresses
	take     func() error // adds them

	repairs      []time.Time // the times of the counted repairs within repairWindow
	blockedSince time.Time   // zero unless the last attempt has met an obstacle
	logged       string      // the last reason for waiting that was logged, so that it is not repeated
}

// newRestorer returns a restorer for this run of the package. stopped is the result of watchForStop.
func (p *Package) newRestorer(s *settings.Settings, stopped func() bool) *restorer {
	return &restorer{
		Package:  p,
		obstacle: func() error { return p.inside(func() error { return checkLinks(s) }) },
		take:     func() error { return p.retakeAddresses(s, stopped) },
	}
}

// restore takes the result of a health check, and returns the fault that remains. Any result other than a
// missing address is returned unchanged.
//
// It returns nil if it has added the address again, or if it is waiting: for clinit to thaw the package's
// frozen group, or for the link. It returns an error after too many repairs, after waiting for obstacleLimit,
// or if the address cannot be added.
func (r *restorer) restore(fault error, now time.Time) error {
	if !errors.Is(fault, errGone) {
		r.blockedSince, r.logged = time.Time{}, ""
		return fault
	}
	frozen, err := r.isFrozen()
	if frozen {
		r.blockedSince = time.Time{}
		r.logWait(fault, "its group is frozen")
		return nil
	}
	r.repairs = slices.DeleteFunc(r.repairs, func(at time.Time) bool { return now.Sub(at) > repairWindow })
	isNewRepair := len(r.repairs) == 0 || now.Sub(r.repairs[len(r.repairs)-1]) >= repairPeriod
	if isNewRepair && len(r.repairs) >= maxRepairs {
		return fmt.Errorf("%w again, after %d repairs: find the program that keeps removing it", fault, len(r.repairs))
	}
	// An error of isFrozen counts as an obstacle too.
	if err == nil {
		err = r.obstacle()
	}
	if err != nil {
		r.blockedSince = cmp.Or(r.blockedSince, now)
		if now.Sub(r.blockedSince) >= obstacleLimit {
			return fmt.Errorf("%w: %w", fault, err)
		}
		r.logWait(fault, err.Error())
		return nil
	}
	if err := r.take(); err != nil {
		return fmt.Errorf("%w, and cannot be added again: %w", fault, err)
	}
	r.blockedSince, r.logged = time.Time{}, ""
	if isNewRepair {
		r.repairs = append(r.repairs, now)
	}
	r.logf("%s: %v, and is added again", r.name, fault)
	return nil
}

func (r *restorer) isFrozen() (bool, error) {
	if r.frozen == nil {
		return false, nil
	}
	return r.frozen()
}

func (r *restorer) logWait(fault error, why string) {
	if why != r.logged {
		r.logf("%s: %v, and is not added yet: %s", r.name, fault, why)
	}
	r.logged = why
}

// checkLinks returns an error if one of the addresses has no working link. Without a link, the probe for
// another machine with that address would find nothing, even if there is one.
func checkLinks(s *settings.Settings) error {
	links, err := netif.ReadLinks()
	if err != nil {
		return err
	}
	for _, text := range s.Addresses {
		_, link, err := address.Locate(text)
		if err != nil {
			return err
		}
		if _, works := links.Works(link.Name); !works {
			return fmt.Errorf("the link of %s is down", link.Name)
		}
	}
	return nil
}

// retakeAddresses adds the missing addresses, with the same checks as a start. It holds the package's lock.
// Without that, it could add an address just after a stop has removed it, and the address would stay on this
// node while another node starts the package.
func (p *Package) retakeAddresses(s *settings.Settings, stopped func() bool) error {
	held, err := lock(p.lockFile(), 0)
	if err != nil {
		return errors.New("a start or a stop is under way")
	}
	defer held.Close()
	if stopped() {
		return errors.New("the package was stopped")
	}
	return p.inside(func() error { return p.takeAddresses(s) })
}

// watchAddresses returns a channel that receives a value when this machine has lost an address of the package. It works
// until ctx ends, and does not see the package's own namespace, which no network manager configures.
func (p *Package) watchAddresses(ctx context.Context, s *settings.Settings) <-chan struct{} {
	lost := make(chan struct{}, 1)
	var own []netip.Addr
	for _, ip := range s.IPs() {
		a, _ := netip.ParseAddr(ip) // the settings are valid
		own = append(own, a)
	}
	err := netif.WatchRemovals(ctx, func(a netip.Addr) {
		if slices.Contains(own, a) {
			select {
			case lost <- struct{}{}:
			default: // a loss is already signalled
			}
		}
	})
	if err != nil {
		p.logf("%s: the addresses are checked only every %d s: %v", p.name, s.Interval, err)
	}
	return lost
}
