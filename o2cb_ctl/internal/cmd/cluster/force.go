// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// Force holds the flags --force and --grace of offline and unload. With --force, these verbs evict the users
// of the cluster: they stop its processes and unmount its volumes.
type Force struct {
	On    bool          // --force was given
	Grace time.Duration // how long a process has to exit after SIGTERM
}

func (f *Force) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.On, "force", false, "stop the processes that use the cluster, and unmount its volumes")
	flags.DurationVar(&f.Grace, "grace", libo2cb.DefaultGrace,
		"the `time` that a process has to end after SIGTERM, with --force")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		switch {
		case flags.Changed("grace") && !f.On:
			return errors.New("--grace is for --force")
		case f.Grace < 0:
			return fmt.Errorf("--grace %s: the time must be 0s or more", f.Grace)
		}
		return nil
	}
}

// takeOffline removes the cluster from the kernel. With --force it first evicts the users, and prints each
// action before it is taken. With asJSON it prints nothing, because the caller prints the result.
func (f *Force) takeOffline(ctx context.Context, env *front.Env, name string, asJSON bool) (done ForcedOffline, err error) {
	manager := env.Manager(false)
	if !f.On {
		done.Report, err = manager.Offline(ctx, name)
		return done, err
	}
	// clinit's frozen groups of services may run without their daemon. They must not outlive the leases of this
	// node, or they could run on two nodes at once.
	if c := (clinit.Config{Dir: rootpath.Join(env.Root, clinit.DefaultDir)}); len(clinit.Kept(c)) > 0 {
		if err := clinit.End(c); err != nil {
			return done, fmt.Errorf("stop the frozen groups of clinit: %w", err)
		}
	}
	done.Evicted, done.Report, err = manager.ForceOffline(ctx, name, libo2cb.NewLadder(f.Grace), func(e libo2cb.Eviction) {
		if !asJSON {
			cli.PrintLine(env.Std.Out, e)
		}
	})
	return done, err
}

// confirmEviction shows what force would do, and asks for confirmation. With --yes, with --json or without a
// terminal the caller is a program, so it does not ask.
func (f *Force) confirmEviction(ctx context.Context, env *front.Env, c front.Caution, asJSON bool, preview func() (string, error)) error {
	scripted := c.Yes || asJSON
	if !f.On || scripted || !env.Std.CanAsk() {
		return nil
	}
	steps, err := preview()
	if err != nil || steps == "" {
		return err
	}
	fmt.Fprint(env.Std.Err, steps)
	return env.Std.Ask(ctx, "Do it?", cli.ErrRefused)
}

// PreviewOffline returns what offline would do.
func (f *Force) PreviewOffline(ctx context.Context, env *front.Env, name string) (ForcedOffline, error) {
	var ladder *libo2cb.Ladder // the steps by which processes are stopped; nil without --force
	if f.On {
		ladder = new(libo2cb.NewLadder(f.Grace))
	}
	var done ForcedOffline
	var err error
	done.Evicted, done.Report, err = env.DryRun(false).Offline(ctx, name, ladder)
	return done, err
}

// PreviewUnload returns what unload would do.
func (f *Force) PreviewUnload(ctx context.Context, env *front.Env) (ForcedUnload, error) {
	done := ForcedUnload{Unloaded: stack.Unloaded{Actions: []stack.Action{}}}
	if f.On {
		offline, err := f.PreviewOffline(ctx, env, "")
		if err != nil {
			return done, err
		}
		done.Offline = &offline
	}
	var err error
	done.Unloaded, err = env.DryRun(false).Unload(ctx, f.On)
	return done, err
}

// ForcedOffline is what offline did.
type ForcedOffline struct {
	Evicted []libo2cb.Eviction `json:"evicted,omitempty"` // with --force
	libo2cb.Report
}

// Text returns the lines of a preview, or "" if there is nothing to do.
func (o ForcedOffline) Text() string {
	var b strings.Builder
	for _, e := range o.Evicted {
		cli.PrintLine(&b, e)
	}
	return b.String() + reportLines(o.Report)
}

// Offline takes the cluster offline, with force if f.On is set. It then cancels the mounts that still wait in
// the background, and waits for the service o2cb-fence to exit.
func (f *Force) Offline(ctx context.Context, env *front.Env, name string, asJSON bool) (ForcedOffline, error) {
	done, err := f.takeOffline(ctx, env, name, asJSON)
	if err == nil {
		_ = latemount.CancelAll(env.Root) // their processes also notice that the cluster is offline
		if env.Root == "/" && done.Changed() {
			child.AwaitExit(ctx, func() bool { return fence.Status(env.Root).Running })
		}
	}
	return done, err
}

// ForcedUnload is what unload did.
type ForcedUnload struct {
	Offline *ForcedOffline `json:"offline,omitempty"` // with --force
	stack.Unloaded
}

// Text returns the lines of a preview, or "" if there is nothing to do.
func (u ForcedUnload) Text() string {
	var b strings.Builder
	if u.Offline != nil {
		b.WriteString(u.Offline.Text())
	}
	_, _ = printChanges(&b, u.Actions)
	return b.String()
}

// unload unloads the stack. With --force it first takes the cluster offline.
func (f *Force) unload(ctx context.Context, env *front.Env, asJSON bool) (ForcedUnload, error) {
	done := ForcedUnload{Unloaded: stack.Unloaded{Actions: []stack.Action{}}}
	if f.On {
		offline, err := f.Offline(ctx, env, "", asJSON)
		done.Offline = &offline
		if err != nil {
			return done, err
		}
		if !asJSON && offline.Changed() {
			if err := printOffline(env.Std.Out, offline.Report); err != nil {
				return done, err
			}
		}
	}
	var err error
	done.Unloaded, err = env.Manager(false).Unload(ctx)
	return done, err
}
