// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/sysctl"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/apparmor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/barrier"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/guesthook"
)

// This file has the hidden verbs that the scripts of the packages run.

// installTimeout limits each of the two waits of an installation: for another change of the cluster, and for the volumes.
const installTimeout = 10 * time.Second

// newAfterInstall returns the verb that gives a running node what a boot with this package would give it.
// It also installs the hook of libvirt and the rule for AppArmor, and hides the secrets that an earlier version has left readable.
func newAfterInstall(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "after-install",
		Short:   "Protect a cluster that runs already (run by the packages)",
		Hidden:  true,
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return env.RefuseRoot() },
		RunE: func(cmd *cobra.Command, _ []string) error {
			hideErr := build.HideSecrets(cmd.Context(), "/")
			installHook(cmd.Context(), env)
			installAppArmorRule(cmd.Context(), env)
			if !isRunningSystem() {
				return hideErr
			}
			announceReservation(env)
			return errors.Join(hideErr, loadIfOnline(cmd.Context(), env), addBarriers(cmd.Context(), env))
		},
	}
}

// announceReservation tells the administrator of a node what the default setting is about to do to its disks.
func announceReservation(env *front.Env) {
	if info, err := os.Stat(env.Path(libo2cb.DefaultConfig)); err != nil || info.Size() == 0 {
		return // this machine is not a node
	}
	if fence.Status(env.Root).StorageFencingDefault {
		cli.Printf(env.Std.Out, "o2cb: storage fencing reserves each suitable disk when all nodes have this package. "+
			"A machine without the package then cannot write to it; see: o2cb_ctl fence\n")
	}
}

// newAfterAppArmor returns the verb that adapts the rule to a new parser or a new profile.
func newAfterAppArmor(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "after-apparmor",
		Short:   "Allow lock requests in the profiles of AppArmor (run by the packages)",
		Hidden:  true,
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return env.RefuseRoot() },
		Run:     func(cmd *cobra.Command, _ []string) { installAppArmorRule(cmd.Context(), env) },
	}
}

// installAppArmorRule only warns of a failure, so that the rest of the installation continues.
func installAppArmorRule(ctx context.Context, env *front.Env) {
	reload := apparmor.Reload
	if !isRunningSystem() {
		reload = func(context.Context) error { return nil }
	}
	if err := apparmor.Install(ctx, "/", reload); err != nil {
		cli.Printf(env.Std.Err, "o2cb: warning: the rule for AppArmor was not added: %v; correct that, and type: o2cb_ctl doctor\n", err)
	}
}

// installHook only warns of a failure, so that the rest of the installation continues.
func installHook(ctx context.Context, env *front.Env) {
	host := guesthook.New(env.Root)
	program, err := ownPath()
	if err == nil {
		err = host.Install(program)
	}
	if err == nil && isRunningSystem() {
		err = host.Activate(ctx, program)
	}
	if err != nil {
		cli.Printf(env.Std.Err, "o2cb: warning: libvirt may start a guest on two hosts: %v; to try again: o2cb_ctl libvirt enable\n", err)
	}
	if !isRunningSystem() {
		return
	}
	// Otherwise a guest that the hook now refuses would be noticed only at its next boot.
	for _, r := range host.Examine(ctx, nil) {
		if r.State == doctor.Warning || r.State == doctor.Error {
			cli.Printf(env.Std.Err, "o2cb: warning: %s\n", strings.TrimSuffix(r.Found+"; fix: "+r.Fix, "; fix: "))
		}
	}
}

// removeHook only warns of a failure, so that the removal continues. A hook without its program says how to remove it.
func removeHook(ctx context.Context, env *front.Env) {
	program, err := ownPath()
	hasGuests := false
	if err == nil {
		hasGuests, err = guesthook.New(env.Root).Uninstall(ctx, program)
	}
	if err != nil {
		cli.Printf(env.Std.Err, "o2cb: warning: remove the hook of libvirt: %v\n", err)
	}
	if hasGuests {
		cli.Printf(env.Std.Err, "o2cb: libvirt on this host can now start a guest that runs on another host, which corrupts its disks\n")
	}
}

// ownPath is like os.Executable, but also works in a chroot without /proc.
func ownPath() (string, error) {
	if path, err := os.Executable(); err == nil {
		return path, nil
	}
	return exec.LookPath(os.Args[0])
}

// isRunningSystem is false in a chroot, whose installation must not change the kernel of its host.
func isRunningSystem() bool {
	own, ownErr := os.Stat("/")
	first, firstErr := os.Stat("/proc/1/root")
	return ownErr == nil && firstErr == nil && os.SameFile(own, first)
}

// loadIfOnline sets the kernel's parameters and closes dlmfs, if a cluster is online.
func loadIfOnline(ctx context.Context, env *front.Env) error {
	if online, err := libo2cb.Watched(); online == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, installTimeout)
	defer cancel()
	actions, err := env.Manager(true).Load(ctx)
	for _, a := range actions {
		if a.Verb == stack.Skip {
			cli.Printf(env.Std.Err, "o2cb: warning: %s\n", a)
		} else if !a.Already {
			cli.Printf(env.Std.Out, "o2cb: %s\n", a)
		}
	}
	return err
}

// addBarriers remounts all volumes at once, so that one that hangs does not hold up the others.
func addBarriers(ctx context.Context, env *front.Env) error {
	mounts, err := barrier.Lacking(env.Root)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, installTimeout)
	defer cancel()
	errs := make([]error, len(mounts))
	var remounts sync.WaitGroup
	for i, m := range mounts {
		remounts.Go(func() { errs[i] = child.AddBarrier(ctx, env.Root, m.Target) })
	}
	remounts.Wait()
	for i, m := range mounts {
		target := shellword.Quote(m.Target)
		switch err := errs[i]; {
		case err == nil:
			cli.Printf(env.Std.Out, "o2cb: added barrier=1 to %s, so that synced writes survive a power cut\n", target)
		case errors.Is(err, context.DeadlineExceeded):
			cli.Printf(env.Std.Err, "o2cb: warning: the remount of %s with barrier=1 has not ended after %s; check later with: o2cb_ctl doctor\n",
				target, installTimeout)
		default:
			cli.Printf(env.Std.Err, "o2cb: warning: cannot add barrier=1 to %s: %v; unmount it and mount it again\n", target, err)
		}
	}
	return nil
}

// newBeforeRemoval returns the verb that leaves a node what it needs with ocfs2-tools alone, and removes the
// hook of libvirt.
func newBeforeRemoval(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:    "before-removal",
		Short:  "Write the kernel's parameters to a file for ocfs2-tools (run by the packages)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			removeHook(cmd.Context(), env)
			if info, err := os.Stat(env.Path(libo2cb.DefaultConfig)); err != nil || info.Size() == 0 {
				return nil // this machine is not a node
			}
			set, path, _, err := settings.LoadMachine(env.Root)
			if err == nil && set.Enabled {
				// The init script of ocfs2-tools takes any other word than true for false.
				if _, err := settings.EnableBoot(cmd.Context(), path, true); err != nil {
					cli.Printf(env.Std.Err, "o2cb: warning: ocfs2-tools starts the cluster only with %s=true: %v\n", settings.Enabled, err)
				}
			}
			written, err := sysctl.Persist(env.Root, err == nil && set.RestartsAfterPanic())
			if written {
				cli.Printf(env.Std.Out, "o2cb: wrote %s, because ocfs2-tools does not set the kernel's parameters\n", sysctl.File)
			}
			return err
		},
	}
}
