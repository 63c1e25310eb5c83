// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/address"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/process"
)

// surveyLimit is how long systemd may take to list its units.
const surveyLimit = 20 * time.Second

func (h *host) Survey(all []Resource, done func([]Presence)) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), surveyLimit)
		defer cancel()
		var units []string
		for _, r := range all {
			if name := r.Line.Unit(); name != "" {
				units = append(units, name)
			}
		}
		active, err := h.units.Active(ctx, units)
		if err != nil {
			h.Log.Warnf("look for units that run: %v", err)
		}
		found, links := make([]Presence, len(all)), make(links)
		for i, r := range all {
			if a, link, is := addressOf(r.Line); is {
				found[i] = links.have(link, a)
			} else if r.Line.Unit() == "" {
				found[i] = presence(h.place.Runs(r.ID))
			} else if err == nil {
				found[i] = presence(slices.Contains(active, r.Line.Unit()))
			}
		}
		done(found)
	}()
}

func presence(there bool) Presence {
	if there {
		return Present
	}
	return Absent
}

// addressOf returns the address that a line adds. An empty link means any interface.
func addressOf(l cltab.Line) (a netip.Addr, link string, is bool) {
	prefix, link := l.Address()
	text, _, _ := strings.Cut(prefix, "/")
	a, err := netip.ParseAddr(text)
	return a, link, err == nil
}

// links has the addresses of the interfaces that were asked for. nil means an error.
type links map[string]map[netip.Addr]bool

func (l links) have(name string, a netip.Addr) Presence {
	if _, asked := l[name]; !asked {
		l[name] = addressesOf(name)
	}
	if l[name] == nil {
		return Unknown
	}
	return presence(l[name][a])
}

func addressesOf(name string) map[netip.Addr]bool {
	all, err := net.Interfaces()
	if err != nil {
		return nil
	}
	has := make(map[netip.Addr]bool)
	for _, link := range all {
		if name != "" && link.Name != name {
			continue
		}
		list, err := link.Addrs()
		if err != nil {
			return nil
		}
		for _, one := range list {
			if p, err := netip.ParsePrefix(one.String()); err == nil {
				has[p.Addr()] = true
			}
		}
	}
	return has
}

func (h *host) Evict(all []Resource, done func()) {
	go func() {
		defer done()
		for _, r := range slices.Backward(all) { // the units before their address
			if err := h.evict(r); err != nil {
				h.Log.Errorf("group %s: %s stays on this node: %v", r.ID.Group, r.Name(), err)
			}
		}
	}()
}

func (h *host) evict(r Resource) error {
	if a, name, is := addressOf(r.Line); is {
		return address.Drop(netip.PrefixFrom(a, a.BitLen()), &net.Interface{Name: name})
	}
	name := r.Line.Unit()
	ended := stopWatch{make(chan error, 1), func() { h.evicting.Delete(name) }}
	if _, busy := h.evicting.LoadOrStore(name, ended); busy {
		return errStays // package unit is still at it
	}
	h.units.Stop(r.ID, name, false, ended)
	return <-ended.result
}

// stopWatch hears of the stop of a unit that belongs to no run.
type stopWatch struct {
	result chan error
	over   func()
}

var errStays = errors.New("systemd cannot stop it")

func (w stopWatch) end(err error) {
	select {
	case w.result <- err:
	default: // it has a result already
	}
}

func (w stopWatch) Emptied(process.ID)          { w.over(); w.end(nil) }
func (w stopWatch) Stays(process.ID)            { w.end(errStays) }
func (w stopWatch) Started(process.ID, int)     {}
func (w stopWatch) Ended(process.ID, int, bool) {}
func (w stopWatch) Lost(process.ID)             {}
func (w stopWatch) Failed(process.ID, error)    {}
