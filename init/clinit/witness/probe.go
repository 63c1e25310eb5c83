// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/netif"
	"github.com/o2cb-go/o2cb/internal/sys/ping"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file finds the addresses to probe, and probes them.

// probeConfig is what a witness probes, from the settings and the cluster.
type probeConfig struct {
	loaded     time.Time             // when reload made this configuration
	configured []settings.Connection // the known connections in the settings
	known      []knownTarget         // those that resolve to an address outside the cluster
	dryRun     bool                  // a verdict is only logged
	cluster    *cluster.Cluster      // nil: there is none
	self       int                   // the number of this node
	peers      []target              // the other nodes
}

// knownTarget is a known connection with its address.
type knownTarget struct {
	name string
	target
}

func (cfg *probeConfig) targets() []target {
	all := slices.Clone(cfg.peers)
	for _, k := range cfg.known {
		all = append(all, k.target)
	}
	return all
}

// reload reads the settings and the cluster again. A name that was resolved keeps its address, because DNS may not
// work during a partition.
func (w *Witness) reload(ctx context.Context, now time.Time) {
	prev := w.config
	if prev == nil {
		prev = new(probeConfig)
	}
	v := &probeConfig{loaded: now, cluster: w.Cluster()}
	v.configured, v.dryRun = w.Settings()
	if v.cluster != nil && len(v.configured) > 0 {
		v.resolveTargets(ctx, prev, w.Log.Warnf)
	}
	timing := Timing{}
	if v.cluster != nil {
		timing = Timing{v.cluster.Timing.IdleTimeout, v.cluster.Timing.KeepaliveDelay}
	}
	// A judge's record of past answers is valid only for the same node, timeouts and known connections.
	sameJudge := w.judge != nil && w.judge.Self == v.self && w.judge.Timing == timing
	if !sameJudge || !slices.Equal(v.configured, prev.configured) {
		w.judge = &Judge{Self: v.self, Timing: timing}
		if err := timing.Check(); err != nil && len(v.known) > 0 {
			w.Log.Error(err)
		}
	}
	w.config = v
}

// resolveTargets finds the addresses of the known connections and of the other nodes.
func (cfg *probeConfig) resolveTargets(ctx context.Context, prev *probeConfig, warn func(string, ...any)) {
	own := make(map[netip.Addr]string) // addresses that cannot serve as known connections
	all, _ := netif.All()              // after an error there are none
	for _, p := range all {
		own[p.Addr()] = "this machine"
	}
	for _, n := range cfg.cluster.Nodes {
		own[n.Address] = "node " + n.Name
		if n.Local {
			cfg.self = n.Number
		} else {
			cfg.peers = append(cfg.peers, target{address: n.Address})
		}
	}
	for _, c := range cfg.configured {
		k, err := resolve(ctx, c, prev)
		if err == nil && own[k.address] != "" {
			err = fmt.Errorf("it is %s, which tells nothing about the network", own[k.address])
		}
		if err == nil {
			cfg.known = append(cfg.known, k)
		} else if !slices.Equal(cfg.configured, prev.configured) { // warn once, not at each reload
			warn("known connection %s is left out: %v", c, err)
		}
	}
}

// resolve returns the address of a connection. It reuses that of the previous configuration.
func resolve(ctx context.Context, c settings.Connection, prev *probeConfig) (knownTarget, error) {
	k := knownTarget{name: c.String(), target: target{port: uint16(c.Port)}}
	for _, before := range prev.known {
		if before.name == k.name {
			return before, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", c.Host)
	if err != nil {
		return k, err
	}
	k.address = all[0].Unmap()
	return k, nil
}

// target is an address to probe: by TCP if it has a port, otherwise by ping.
type target struct {
	address netip.Addr
	port    uint16
}

// probeTimeout is how long an answer may take.
const probeTimeout = time.Second

// probe probes all targets concurrently, and returns those that have answered.
func probe(targets []target) map[target]bool {
	deadline := time.Now().Add(probeTimeout)
	answered := make(map[target]bool)
	var lock sync.Mutex
	var wait sync.WaitGroup
	record := func(t target) {
		lock.Lock()
		defer lock.Unlock()
		answered[t] = true
	}
	var echo []netip.Addr
	for _, t := range targets {
		if t.port == 0 {
			echo = append(echo, t.address)
			continue
		}
		wait.Go(func() {
			if dial(t, deadline) {
				record(t)
			}
		})
	}
	// Without a socket no target answers.
	_ = ping.Send(echo, deadline, func(a netip.Addr) { record(target{address: a}) })
	wait.Wait()
	return answered
}

// dial reports whether a target answered. A refused connection is an answer too.
func dial(t target, deadline time.Time) bool {
	conn, err := (&net.Dialer{Deadline: deadline}).Dial("tcp", netip.AddrPortFrom(t.address, t.port).String())
	if err != nil {
		return errors.Is(err, unix.ECONNREFUSED)
	}
	_ = conn.Close()
	return true
}
