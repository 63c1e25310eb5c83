// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"context"
	"net/netip"
	"os/exec"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/address"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/daemon"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/distribution"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/nfsd"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/state"
)

// This file tells NFSv3 clients of a move. Unlike NFSv4 clients, they reclaim their locks only after a notice
// from the server. rpc.statd records the clients that hold locks in STATE. At the next start these records move
// to a list for each address, and sm-notify(8) sends the notices from there. A client is pending until it has
// answered.

// Notify announces the package's addresses to the neighbours again. It also asks the NFSv3 clients
// that have not answered yet to reclaim their locks.
func (p *Package) Notify() error {
	s, err := p.servedSettings()
	if err != nil {
		return err
	}
	err = p.inside(func() error {
		for _, a := range s.Addresses {
			prefix, link, err := address.Find(a)
			if err != nil {
				return err
			}
			if err := address.Announce(context.Background(), prefix.Addr(), link); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || !s.NFSv3 {
		return err
	}
	// If no client is pending, do not end the grace period: those that have answered may still be reclaiming
	// their locks.
	return p.sendNotices(s, p.namesForNotices(s), func() error { return nil })
}

func rpcbindAnswers() bool { return program.Do(5*time.Second, "rpcinfo", "-p") == nil }

// readyWhen returns a readiness test for Daemon.Start. It calls answers once the daemon has opened a socket, and
// stops calling it after a minute. A daemon that never answers would otherwise cost a timeout at each of the
// many attempts.
func readyWhen(answers func() bool) func(daemon.Daemon) bool {
	deadline := time.Now().Add(time.Minute)
	return func(d daemon.Daemon) bool { return time.Now().Before(deadline) && d.HasOpen("socket:") && answers() }
}

// startStatd starts the daemon that records which NFSv3 clients hold locks. It first moves the records of the
// previous server aside. Those clients are notified later, when this node has the addresses.
func (p *Package) startStatd(s *settings.Settings) error {
	if !s.NFSv3 {
		return nil
	}
	if s.Namespace {
		if err := p.daemon(rpcbind).Start(exec.Command(rpcbind, "-f"), readyWhen(rpcbindAnswers)); err != nil {
			return err
		}
	}
	dir := state.Dir(s.State)
	if err := dir.PutAside(s.IPs()); err != nil {
		return err
	}
	if err := program.Do(program.VolumeLimit, "chown", "-R",
		distribution.Of(p.root).User, dir.Path("statd"), dir.Path("moved")); err != nil {
		return err
	}
	return p.daemon(statd).Start(exec.Command(distribution.Statd, "-F", "--no-notify", "-P", dir.Path("statd")), readyWhen(func() bool {
		// 100024 is the RPC program number of rpc.statd, and 1 is its version.
		return program.Do(5*time.Second, "rpcinfo", "-T", "tcp", "127.0.0.1", "100024", "1") == nil
	}))
}

// namesForNotices returns the lines of hosts(5) that sm-notify needs in a namespace, where the
// node's resolver may be out of reach.
func (p *Package) namesForNotices(s *settings.Settings) string {
	if !s.NFSv3 || !s.Namespace {
		return ""
	}
	lines := getent("hosts", s.IPs()...)
	clients := slices.DeleteFunc(state.Dir(s.State).Known(), func(client string) bool {
		_, err := netip.ParseAddr(client)
		return err == nil
	})
	if len(clients) > 0 {
		lines += hostsLines(getent("ahosts", clients...))
	}
	return lines
}

// notifyAtStart tells the NFSv3 clients that held locks to claim them. Without such clients, the grace
// period ends at once.
func (p *Package) notifyAtStart(s *settings.Settings, names string) error {
	if !s.NFSv3 {
		return nil
	}
	return p.sendNotices(s, names, nfsd.EndV3Grace)
}

// sendNotices starts sm-notify(8) for each address that has pending clients. If no address has any, it calls
// ifNone instead. names is the result of namesForNotices.
//
// It skips an address without pending clients, because sm-notify with an empty list would end the grace period
// for all addresses.
func (p *Package) sendNotices(s *settings.Settings, names string, ifNone func() error) error {
	dir := state.Dir(s.State)
	if err := dir.CheckLinks(); err != nil {
		return err
	}
	send := func() error {
		endNotices(dir)
		var ips []string
		for _, ip := range s.IPs() {
			pending, err := dir.Pending(ip)
			if err != nil {
				return err
			}
			if len(pending) > 0 {
				ips = append(ips, ip)
			}
		}
		if len(ips) == 0 {
			return ifNone()
		}
		if err := dir.AdvanceCounters(ips); err != nil {
			return err
		}
		for _, ip := range ips {
			// sm-notify returns, and continues in the background.
			if err := program.Do(program.VolumeLimit, distribution.Notifier, "-f", "-P", dir.List(ip), "-v", ip); err != nil {
				return explain(err, "%s: NFSv3 clients were not told to reclaim their locks", p.name)
			}
		}
		return nil
	}
	if s.Namespace {
		return p.namespace().EnterWithHosts(names, send)
	}
	return send()
}

// endNotices ends the sm-notify processes of this package. They would otherwise keep trying for a quarter of an
// hour.
func endNotices(dir state.Dir) { daemon.Terminate("sm-notify", dir.Path("moved")) }

// keepV3Clients saves the list of NFSv3 clients before the server stops.
func (p *Package) keepV3Clients(s *settings.Settings) error {
	if !p.daemon(statd).Started() {
		return nil // the list may belong to another node
	}
	dir := state.Dir(s.State)
	endNotices(dir)
	if err := dir.CheckLinks(); err != nil {
		p.logf("%s: the NFSv3 clients may lose their locks, because %v", p.name, err) // a failed stop would block the package
		return nil
	}
	return dir.KeepHolders()
}
