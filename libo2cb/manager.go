// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/silent"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// DefaultConfig is the configuration file below the root. o2cb(7).
const DefaultConfig = "/etc/ocfs2/cluster.conf"

// Options say which system a Manager manages. The zero value is this machine
// with its usual files.
type Options struct {
	// Root is the directory below which everything is; "/" when empty. Config is
	// not below it.
	Root string
	// Config is the configuration file; DefaultConfig below Root when empty.
	Config string
	// LocalNode is the name of the node that this machine is; when empty O2CB_NODE of
	// the settings says it, or the host name, by the rule of [cluster.Cluster.LocalNode].
	LocalNode string
	// Permissive lets a configuration go online whose errors neither the C tools
	// nor the kernel mind, so that an upgrade takes no running cluster down.
	Permissive bool
	// Observe, if not nil, gets each step before and after it is taken, and
	// undone. Its error counts as one of the step.
	Observe func(plan.Event) error
	// Progress, if not nil, hears how far the kernel is while it starts heartbeat
	// regions in global mode: whenever something has changed, and once a second.
	Progress func([]heartbeat.Progress)
	// Find looks for volumes by UUID; [volume.FindAll] when nil. A disk that hangs
	// keeps the process from ending that reads it, which may be another one.
	Find func(ctx context.Context, root string, uuids []string) ([]*volume.Volume, error)
	// Starter starts heartbeat regions; when nil this process does it. One that is
	// killed in those ten seconds leaves a region that only a reboot removes, so a
	// program that may be killed has another process do it.
	Starter Starter
	// TrustDisks starts heartbeat regions although a disk seems to be somebody else's, or
	// somebody beats there who must not; see package admission.
	TrustDisks bool
	// Undo says what [Manager.Undo] takes back; the last operation that succeeded when zero.
	Undo UndoOptions
	// Timing is what counts where the settings say nothing. What it leaves open, too, stays
	// as the kernel has it.
	Timing cluster.Timing
	// Wait is how long a change waits for those of other processes before it fails
	// with ErrLocked; LockWait when 0.
	Wait time.Duration
	// Logger gets a line of level debug for each change; silent when nil.
	Logger logrus.FieldLogger
}

// Manager controls the cluster of one system. It keeps nothing but its options
// and may be used by several goroutines.
type Manager struct {
	root       string
	config     string
	localNode  string
	permissive bool
	defaults   cluster.Timing
	takesBack  UndoOptions
	absent     bool // the kernel's cluster is to be thought away, see [DryRun.CheckOnline]
	log        logrus.FieldLogger
	stack      *stack.Stack
	usage      *usage.View
	operations *operation.Runner
	addresses  func() ([]netip.Prefix, error)
}

// New returns a Manager. It looks at nothing.
func New(o Options) *Manager {
	m := &Manager{root: "/", config: o.Config, localNode: o.LocalNode, permissive: o.Permissive, defaults: o.Timing, takesBack: o.Undo, log: o.Logger, addresses: hostAddresses}
	if o.Root != "" {
		m.root = filepath.Clean(o.Root)
	}
	m.config = cmp.Or(m.config, m.path(DefaultConfig))
	if o.Observe == nil {
		o.Observe = func(plan.Event) error { return nil }
	}
	if o.Find == nil {
		o.Find = volume.FindAll
	}
	m.log = silent.Or(m.log)
	m.stack = stack.New(m.root, m.log)
	m.usage = usage.New(m.root, m.stack)
	m.operations = &operation.Runner{Root: m.root, Config: m.config, Stack: m.stack, Users: m.usage, Observe: o.Observe, Progress: o.Progress,
		Find: o.Find, Starter: o.Starter, TrustDisks: o.TrustDisks, Wait: cmp.Or(o.Wait, LockWait), Log: m.log}
	return m
}

func (m *Manager) path(rel string) string { return filepath.Join(m.root, rel) }

// hostAddresses returns the IPv4 addresses of this host's interfaces.
func hostAddresses() ([]netip.Prefix, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	var prefixes []netip.Prefix
	for _, a := range all {
		p, err := netip.ParsePrefix(a.String())
		if err == nil && p.Addr().Is4() {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes, nil
}
