// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/sys/netif"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// DefaultConfig is the path of the configuration file, relative to the root. See o2cb(7).
const DefaultConfig = "/etc/ocfs2/cluster.conf"

// Options configure a Manager. The zero value manages this machine with its usual files.
type Options struct {
	// Root is the root directory of the managed system. Empty means "/". It is not prepended to Config.
	// Symbolic links to the files that a Manager writes are resolved inside it, as after chroot(2).
	// It may be an empty folder or an image. Calls that only read or preview then see a machine with
	// nothing loaded. Such a machine has no host name, so set LocalNode.
	Root string
	// Config is the configuration file. Empty means DefaultConfig under Root.
	Config string
	// File is the content of Config, if the caller has already loaded it. Online, Register,
	// Plan and Apply then use it and do not read the file again. They see later edits of it, so do
	// not edit it while one of them runs. They do not see a change to the result of
	// [conf.File.Cluster] until it is passed to [conf.File.Put].
	File *conf.File
	// LocalNode is the name of this machine's node. If it is empty, the setting O2CB_NODE or else
	// the host name is used, as described at [cluster.Cluster.LocalNode].
	LocalNode string
	// Permissive accepts configuration errors that both the C tools and the kernel tolerate, so
	// that an upgrade does not take a working cluster down.
	Permissive bool
	// Observe, if not nil, is called before and after each step is taken or undone. An error from
	// it counts as a failure of the step.
	Observe func(plan.Event) error
	// Progress, if not nil, receives the kernel's progress while heartbeat regions start in global
	// mode. It is called on every change and once a second.
	Progress func([]heartbeat.Progress)
	// Find searches for volumes by UUID. If it is nil, a child process calls [volume.FindAll], because
	// a process that has read a hung disk cannot exit.
	Find func(ctx context.Context, root string, uuids []string) ([]*volume.Volume, error)
	// Starter starts heartbeat regions. If it is nil, a child process starts them, and finishes or
	// undoes the start if this process is killed. A process that is killed during its own start leaves
	// a region that only a reboot removes. See "Child processes" in the package's documentation.
	Starter Starter
	// TrustDisks starts heartbeat regions even if a disk seems to have another owner, or an
	// intruder writes heartbeats to it. See package admission.
	TrustDisks bool
	// Undo selects what [Manager.Undo] reverts. The zero value selects the last successful operation.
	Undo UndoOptions
	// Timing supplies the values that the settings do not define. For values that are unset here
	// too, the kernel keeps its current ones.
	Timing cluster.Timing
	// Wait is how long a change waits for other processes' changes before it fails with ErrLocked.
	// Zero means LockWait.
	Wait time.Duration
	// SkipLocks makes [Manager.Status] leave out the lock domains, and the kernel faults that concern them.
	// It is then faster on a node with many open files, and waits for no domain.
	SkipLocks bool
	// NodeCache, if not nil, makes repeated calls faster in a large cluster. Several Managers can share it.
	NodeCache *configfs.NodeCache
	// Logger receives a debug message for each change, and a warning when a heartbeat waits for
	// another node and NotifyOfWait is nil. If it is nil, nothing is logged.
	Logger logrus.FieldLogger
	// WarnOfHandOver gets a message if this node has left a lock domain, and could not hand all values
	// and tokens over to the other nodes. If it is nil, Logger gets the message as a warning.
	WarnOfHandOver func(message string)
	// NotifyOfWait, if not nil, gets a message when a start has to wait for another node, or a stop for a mount
	// or for a node that does not answer.
	NotifyOfWait func(message string)
}

// Manager controls the cluster of one system. It has no state other than its options, and is safe
// for concurrent use.
type Manager struct {
	root          string
	config        string
	file          *conf.File // nil: read the file at config
	localNode     string
	permissive    bool
	skipLocks     bool
	defaults      cluster.Timing // Options.Timing
	undoOptions   UndoOptions
	assumeOffline bool // ignore the kernel's cluster; see [DryRun.CheckOnline]
	log           logrus.FieldLogger
	notifyOfWait  func(message string) // may be nil
	stack         *stack.Stack
	usage         *usage.View
	operations    *operation.Runner
	addresses     func() ([]netip.Prefix, error) // hostAddresses, except in tests
}

// New returns a Manager. It does not access the system.
func New(o Options) *Manager {
	m := &Manager{
		root:         "/",
		config:       o.Config,
		file:         o.File,
		localNode:    o.LocalNode,
		permissive:   o.Permissive,
		skipLocks:    o.SkipLocks,
		defaults:     o.Timing,
		undoOptions:  o.Undo,
		log:          o.Logger,
		notifyOfWait: o.NotifyOfWait,
		addresses:    hostAddresses,
	}
	if o.Root != "" {
		m.root = filepath.Clean(o.Root)
	}
	m.config = cmp.Or(m.config, m.path(DefaultConfig))
	if o.Observe == nil {
		o.Observe = func(plan.Event) error { return nil }
	}
	if o.Find == nil {
		o.Find = operation.FindVolumes
	}
	m.log = silent.Or(m.log)
	m.stack = stack.New(m.root, m.log)
	m.usage = usage.New(m.root, m.stack)
	m.usage.Warn = o.WarnOfHandOver
	if m.usage.Warn == nil {
		m.usage.Warn = func(message string) { m.log.Warn(message) }
	}
	m.operations = &operation.Runner{
		Root:       m.root,
		Config:     m.config,
		Stack:      m.stack,
		Users:      m.usage,
		Observe:    o.Observe,
		Progress:   o.Progress,
		Find:       o.Find,
		Starter:    o.Starter,
		Notify:     o.NotifyOfWait,
		TrustDisks: o.TrustDisks,
		Wait:       cmp.Or(o.Wait, LockWait),
		Log:        m.log,
		NodeCache:  o.NodeCache,
	}
	return m
}

func (m *Manager) path(rel string) string { return filepath.Join(m.root, rel) }

// configPath returns the path at which to open the configuration.
func (m *Manager) configPath() string { return rootpath.Confine(m.root, m.config) }

// hostAddresses returns the IPv4 addresses of this host's interfaces.
func hostAddresses() ([]netip.Prefix, error) {
	all, err := netif.All()
	return slices.DeleteFunc(all, func(p netip.Prefix) bool { return !p.Addr().Is4() }), err
}

// Types for changing the kernel's cluster. See package operation.
type (
	// Starter starts heartbeat regions. [*heartbeat.Keeper] implements it, and documents what an
	// implementation must do.
	Starter = operation.Starter
	// NeedsOfflineError reports that the running cluster differs from the configuration in ways
	// that the kernel cannot change while the cluster is online.
	NeedsOfflineError = operation.NeedsOfflineError
)

// LockWait is the default of [Options].Wait: how long a change waits for another process's change
// before it fails with [ErrLocked].
const LockWait = operation.LockWait

// ErrLocked means that another process is changing the cluster and did not finish in time.
var ErrLocked = operation.ErrLocked

// ErrRegionShared means that a region still has other users: its count is above one. In global mode
// that happens only after a program has died, or after a manual start.
var ErrRegionShared = operation.ErrRegionShared

// LockOf returns the lock that a Manager holds while it calls a [Starter] with ctx, or nil for any
// other context. Pass the descriptor to a process that may outlive this one. No other process can
// then change the cluster until that process has exited too.
var LockOf = operation.LockOf

// desiredFunc returns the desired cluster, given the kernel's current one. Nil means no cluster.
type desiredFunc func(ctx context.Context, have *cluster.Cluster) (want *cluster.Cluster, err error)

// change makes the kernel's cluster match the result of desired, and then calls commit to save the
// same change in the configuration file. If either fails, both are left as they were. name
// describes the change in messages.
func (m *Manager) change(
	ctx context.Context, name string, desired desiredFunc, commit func() error,
) (_ []plan.Step, err error) {
	defer explain(name, &err)
	makePlan := func(ctx context.Context, have *cluster.Cluster) (*plan.Plan, error) {
		want, err := desired(ctx, have)
		// desired returns have itself if there is nothing to change.
		if err != nil || want == have {
			return &plan.Plan{Have: have, Want: have}, err
		}
		return plan.Between(have, want)
	}
	done, err := m.operations.Do(ctx, &operation.Operation{Name: name, Settled: true, Commit: commit, Plan: makePlan})
	if err != nil {
		return nil, err
	}
	return done.Plan.Steps, nil
}

// OperationError wraps an error of [Manager.Plan] with the name of the operation.
type OperationError struct {
	Op  string
	Err error
}

func (e *OperationError) Error() string { return e.Op + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *OperationError) Unwrap() error { return e.Err }

// explain prefixes *err, unless it is nil, with the name of the operation. Call it with defer.
func explain(op string, err *error) {
	if *err != nil {
		*err = fmt.Errorf("%s: %w", op, *err)
	}
}

// findings are those of a configuration or of the settings.
type findings interface {
	Err() error
	ErrPermissive() error
}

// checkFindings returns an error if the findings make a file unusable. That depends on
// [Options].Permissive.
func (m *Manager) checkFindings(found findings) error {
	if m.permissive {
		return found.ErrPermissive()
	}
	return found.Err()
}
