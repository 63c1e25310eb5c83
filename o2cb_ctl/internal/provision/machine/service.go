// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/address"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/localdata"
	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/message/tablecmd"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
)

// This file has the steps of "clinit add" and "clinit remove". An obstacle is a reason why this machine could not run
// the group.

// Service says what a machine is to report about a group that is added or removed.
type Service struct {
	Units     []string // the systemd units of the group
	Addresses []string // as in the setting address
	Probe     []string // those of the addresses that must not be in use on any machine
	Tests     []string // commands that have to pass; see tablecmd.Command.Export
	New       string   // the lines of the group, unless a table has it already; none of its resources may be active
	Data      string   `json:",omitempty"` // the lines of the group, if its local data is to be found
}

// ServiceFacts is the answer of InspectService.
type ServiceFacts struct {
	Units       []Unit
	Interfaces  []string // for each address, such as "192.0.2.80/24 on eth0"
	Obstacles   []clinit.Obstacle
	Pacemaker   bool             `json:",omitempty"` // it runs, or starts at boot
	NoCgroups   *clinit.Obstacle `json:",omitempty"` // why the machine can run no cluster group
	SELinux     *clinit.Obstacle `json:",omitempty"` // likewise
	NoHeartbeat bool             `json:",omitempty"` // the cluster is online here, but no heartbeat runs
	LocalData   []string         `json:",omitempty"` // the folders on local disks in which the group would keep data
}

// InspectService describes the units and the addresses of a service on this machine, runs its tests, and returns the
// obstacles.
func (m *Machine) InspectService(ctx context.Context, s Service) (f ServiceFacts, err error) {
	for _, note := range m.untrusted(ctx) {
		f.Obstacles = append(f.Obstacles, clinit.Obstacle{What: note.Found, Fix: note.Fix})
	}
	f.NoCgroups, f.SELinux = m.checkCgroups(), m.checkSELinux(ctx)
	if c, err := m.manager().Registered(); err == nil && c != nil {
		f.NoHeartbeat = len(c.Regions) == 0
	}
	for _, name := range s.Units {
		u, err := m.inspectUnit(ctx, name)
		if err != nil {
			return f, err
		}
		m.inspectAccount(ctx, &u)
		f.Units = append(f.Units, u)
	}
	for _, text := range s.Addresses {
		prefix, link, err := address.Locate(text)
		if err == nil && slices.Contains(s.Probe, text) {
			err = checkUnused(ctx, prefix.Addr(), link)
		}
		if err != nil {
			f.Obstacles = append(f.Obstacles, clinit.Obstacle{
				What: err.Error(),
				Fix:  "choose an unused address in a network of the nodes",
			})
			continue
		}
		f.Interfaces = append(f.Interfaces, prefix.String()+" on "+link.Name)
	}
	for _, test := range s.Tests {
		if slices.ContainsFunc(trust.Files(tablecmd.Unexport(test)), func(path string) bool { return trust.Check(path) != nil }) {
			// Do not run a test whose files are not trusted.
			continue // the check of the table refuses it
		}
		if err := m.shell(ctx, test, cltab.DefaultTestTimeout); err != nil {
			f.Obstacles = append(f.Obstacles,
				clinit.Obstacle{What: "the test fails: " + err.Error(),
					Fix: "prepare the node until that command passes there, in the directory / and without the variables of your login"})
		}
	}
	if pacemaker.HasRun(m.root) {
		u, _ := m.inspectUnit(ctx, "pacemaker.service") // only for a warning
		f.Pacemaker = len(u.Enabled)+len(u.Active) > 0
	}
	if data, _ := cltab.Parse(build.TableFile, s.Data); len(data.Cluster) > 0 {
		f.LocalData = localdata.New(m.root, m.output).Expected(ctx, data, data.Cluster[0])
	}
	table, _ := cltab.Parse(build.TableFile, s.New)
	for _, l := range table.Lines {
		if path := m.onlyInLoginPath(ctx, l.Program()); path != "" {
			f.Obstacles = append(f.Obstacles, clinit.Obstacle{
				What: l.Program() + " is in your PATH, but not in clinit's",
				Fix:  "write " + path,
			})
		}
		if clinit.AgentActive(ctx, l) {
			f.Obstacles = append(f.Obstacles,
				clinit.Obstacle{What: "the resource of " + l.Agent() + " is in use, and a second node could start it too",
					Fix: "stop or unmount it there, and keep it from starting at boot"})
		}
	}
	return f, nil
}

// checkCgroups returns why clinit has no cgroup2 or would get none, or nil. It mounts nothing.
func (m *Machine) checkCgroups() *clinit.Obstacle {
	mounts, err := procfs.New(m.root).Here("cgroup2")
	types, _ := smallfile.Read(m.path("/proc/filesystems"))
	switch {
	case err != nil || types == "":
		// The state is unknown, so report no obstacle.
	case len(mounts) > 0:
		if target := mounts[0].Target; errors.Is(unix.Access(m.path(target), unix.W_OK), unix.EROFS) {
			return &clinit.Obstacle{What: "clinit needs cgroup2, but " + target + " is read-only",
				Fix: "type there: mount -o remount,rw " + target}
		}
	case !slices.Contains(strings.Fields(types), "cgroup2"):
		return &clinit.Obstacle{What: "clinit needs cgroup2, which its kernel lacks", Fix: "boot a kernel with CONFIG_CGROUPS"}
	// A daemon that starts later can mount cgroup2 itself. One that runs already has not done so.
	case m.report() != nil:
		return &clinit.Obstacle{What: "clinit runs without cgroup2, so it starts no cluster group",
			Fix: "restart clinit there; if it cannot mount cgroup2, its log says why"}
	}
	return nil
}

// RunStops runs the stop commands of a new group. That ends a copy which was started by hand, and shows that the commands work.
func (m *Machine) RunStops(ctx context.Context, commands []string) error {
	for _, command := range commands {
		if err := m.shell(ctx, command, 5*time.Minute); err != nil {
			return fmt.Errorf("the stop command fails: %w. It has to succeed in the directory /, and also when the service does not run", err)
		}
	}
	return nil
}

// checkUnused returns an error if this or another machine has an address.
func checkUnused(ctx context.Context, a netip.Addr, link *net.Interface) error {
	if _, own, err := address.Find(a.String()); err == nil {
		return fmt.Errorf("it has %s already, on %s", a, own.Name)
	}
	if a.Is4() {
		return address.Free(a, link)
	}
	// IPv6 has no probe for an address that the sender lacks, but any answer to a connection shows an owner.
	conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", netip.AddrPortFrom(a, 22).String())
	if err == nil {
		_ = conn.Close()
	} else if !errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	}
	return fmt.Errorf("another machine on %s has %s", link.Name, a)
}

// Edit is a change of the table.
type Edit struct {
	Was string // the text that the plan was made for
	To  Clinit
}

// EditTable writes the table, unless it has changed since the plan was made.
func (m *Machine) EditTable(ctx context.Context, e Edit) error {
	now, err := build.Read(m.root)
	if err != nil {
		return err
	}
	// A table that has the new text already is no conflict.
	if now.Table != e.Was && now.Table != e.To.Table {
		return errors.New(build.TableFile + " has changed since the plan was shown")
	}
	return m.writeTable(ctx, e.To)
}

// ClearGroup forgets that a cluster group has failed on this machine.
func (m *Machine) ClearGroup(ctx context.Context, group string) error {
	return m.client().Clear(ctx, group)
}

// Level is a level for a group.
type Level struct {
	Group, Level string
	Clear        bool // repeat the stop lines if they have failed on this machine before
}

// SetLevel brings a group to a level, and waits until it has settled. It returns why the group has failed, or "".
func (m *Machine) SetLevel(ctx context.Context, l Level) (failure string, err error) {
	client := m.client()
	if err := client.Tell(ctx, l.Group, l.Level); err != nil {
		return "", err
	}
	if l.Clear {
		if err := client.Clear(ctx, l.Group); err != nil {
			return "", err
		}
	}
	// If the group fails, the last notice is the preferred text for the failure.
	client.Notice = func(text string) { failure = text }
	state, err := client.Wait(ctx, l.Group, l.Level)
	if state != clinit.Failed && state != clinit.Stuck {
		return "", err
	}
	g, _ := GroupOf(m.report(), l.Group)
	return cmp.Or(failure, fmt.Sprintf("group %s is %s: %s", l.Group, g.Where(), strings.Join(g.Why(), "; "))), nil
}

// InspectDaemon returns the daemon's status, or nil if none runs.
func (m *Machine) InspectDaemon(context.Context, struct{}) (*clinit.Report, error) {
	return m.report(), nil
}

// report returns the status of clinit's daemon, or nil if it cannot be read.
func (m *Machine) report() *clinit.Report {
	r, err := clinit.ReadReport(m.client().Config)
	if err != nil {
		return nil
	}
	return &r
}

// GroupOf returns the named group of a report, and whether the report has it. r may be nil.
func GroupOf(r *clinit.Report, name string) (clinit.GroupReport, bool) {
	if r != nil {
		if at := slices.IndexFunc(r.Groups, func(g clinit.GroupReport) bool { return g.Name == name }); at >= 0 {
			return r.Groups[at], true
		}
	}
	return clinit.GroupReport{}, false
}

// AwaitHealth waits until the group has no problem, no node differs from this one, and another node is ready to take
// the group over if it needs that. It returns the last status, which is nil without a daemon. The timeout after 30
// seconds is no error.
func (m *Machine) AwaitHealth(ctx context.Context, group string) (*clinit.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		r := m.report()
		if r != nil {
			g, found := GroupOf(r, group)
			needsNoStandby := !found || g.Cluster == nil || g.Cluster.Limited
			settled := needsNoStandby || len(g.Cluster.Standby) > 0
			differs := slices.ContainsFunc(r.Nodes, func(n clinit.NodeReport) bool { return len(n.Differs) > 0 })
			concernsGroup := func(p clinit.Problem) bool {
				lasts := p.Code == problemcode.LocalData || p.Code == problemcode.DirectWrites // waiting does not end that
				return slices.Contains(p.Groups, group) && !lasts
			}
			if settled && !differs && !slices.ContainsFunc(r.Problems(), concernsGroup) {
				return r, nil
			}
		}
		if patience.Sleep(ctx, 200*time.Millisecond) != nil {
			return r, nil
		}
	}
}
