// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/supervise"
)

// This file explains why a lock was not granted: it chooses the exit status, and says who holds the lock or what to type.

// explain adds the exit status to an error that kept the command from running.
func (o lockOptions) explain(err error, signals chan os.Signal) error {
	status := statusSystem
	switch {
	case errors.Is(err, context.Canceled):
		status = supervise.StatusOf(signals)
	case errors.Is(err, dlmfs.ErrMustWait): // also after a timeout: a script must not conclude that another node runs the job
		status = statusUnavailable
	case errors.Is(err, libo2dlm.ErrBusy), errors.Is(err, context.DeadlineExceeded), errors.Is(err, errOtherCommand):
		status = o.busyStatus
	case errors.Is(err, libo2dlm.ErrName):
		status = statusUsage
	case errors.Is(err, libo2dlm.ErrOffline), errors.Is(err, libo2dlm.ErrNotDLMFS),
		errors.Is(err, libo2dlm.ErrDLMFS), errors.Is(err, unix.ENOENT):
		status = statusUnavailable
	}
	return cli.WithStatus(status, err)
}

// reword rewrites the error of a lock that was not granted: it names the holder, or says what this node
// lacks and what to type. The result still wraps err.
func (r *lockRequest) reword(ctx context.Context, env *front.Env, err error, domain, resource string) error {
	object := fmt.Sprintf("lock %q of domain %q", resource, domain)
	switch {
	case errors.Is(err, dlmfs.ErrMustWait): // it names the volume to mount
		return err
	case errors.Is(err, dlmfs.ErrNotAdmitted):
		return cli.Reworded(fmt.Sprintf("%s: not granted; %v", object, dlmfs.ErrNotAdmitted), err)
	case errors.Is(err, context.DeadlineExceeded):
		return cli.Reworded(fmt.Sprintf("%s: not granted within %s; %s",
			object, &r.Timeout, r.holder(ctx, env, domain, resource)), err)
	case errors.Is(err, libo2dlm.ErrBusy):
		return cli.Reworded(fmt.Sprintf("%s is busy; %s", object, r.holder(ctx, env, domain, resource)), err)
	case errors.Is(err, unix.EACCES) && os.Geteuid() != 0:
		switch {
		case r.SingleNode != "":
			return fmt.Errorf("%w; run the command as root", err)
		case strings.Contains(err.Error(), settings.LockGroup): // a refused join names the setting itself
			return fmt.Errorf("%w; or run the command as root", err)
		}
		return fmt.Errorf("%w; run the command as root, or have root set %s and type: o2cb_ctl load",
			err, settings.LockGroup)
	case r.SingleNode != "" || r.Mount != env.Path(libo2dlm.DefaultMount): // advice about the cluster would not help
		return err
	}
	return explainNoLocks(env, err, object)
}

// explainNoLocks names what is missing when an error says that there are no cluster-wide
// locks here. Every other error stays as it is.
func explainNoLocks(env *front.Env, err error, object string) error {
	if !errors.Is(err, libo2dlm.ErrOffline) && !errors.Is(err, libo2dlm.ErrNotDLMFS) && !errors.Is(err, unix.ENOENT) {
		return err
	}
	missing, fix := missingForLocks(env)
	if missing == "" {
		return err
	}
	return cli.Reworded(fmt.Sprintf("%s: %s; type: %s", object, missing, fix), err)
}

// missingForLocks returns the first thing that this node lacks to take locks, and the command that fixes it.
// Both are empty if nothing seems to be missing, or the state cannot be read.
func missingForLocks(env *front.Env) (missing, fix string) {
	have, err := env.Manager(true).Registered()
	switch {
	case err != nil:
		return "", ""
	case have == nil:
		return "no cluster is online", "o2cb_ctl online"
	case len(have.Regions) == 0:
		return fmt.Sprintf("no heartbeat runs in cluster %s", have.Name),
			"o2cb_ctl heartbeat start DEVICE (o2cb_ctl volume lists them)"
	}
	return "", ""
}

const unknownCause = "to see why, type as root on each node: o2cb_ctl locks"

// holder says what this node knows about a lock that was not granted.
func (r *lockRequest) holder(ctx context.Context, env *front.Env, domain, resource string) string {
	if r.SingleNode != "" {
		return "another process of this node holds it"
	}
	report, err := env.Manager(true).LocksIn(ctx, domain)
	if err != nil || len(report.Domains) == 0 {
		return unknownCause
	}
	all := report.Domains[0].Resources
	at := slices.IndexFunc(all, func(l libo2cb.LockResource) bool { return l.Name == dlmfs.LockName(resource) })
	switch {
	case at >= 0 && len(all[at].Holders) > 0:
		return "held on this node by " + usage.List(all[at].Holders)
	case len(report.SilentNodes) > 0:
		return fmt.Sprintf("node %s does not answer; check that node and its network", report.SilentNodes[0])
	}
	return unknownCause
}
