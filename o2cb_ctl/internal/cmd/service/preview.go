// SPDX-License-Identifier: Apache-2.0

package service

import (
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/cluster"
)

// The boolean argument of Manager, DryRun, cluster.Plan and front.Explain is "permissive". If it is true, some errors in
// the configuration are accepted, as with the flag --permissive, and Explain does not suggest that flag.

// previewStart is --dry-run for the actions that start something: start, enable, reload, load and online.
// It previews these steps:
//
//	load    load the stack
//	online  load the stack, and bring the cluster online; fails if no cluster is selected
//	start   like online, but nothing if the service is disabled, and only the load if no cluster is selected
//	enable  enable the service in the settings file, then start
//	reload  apply the files to the running cluster; fails if none runs
func (s *service) previewStart(action string) error {
	// With --always, start does the same as online.
	if action == "start" && s.always {
		if err := s.defaultToRunning(); err != nil {
			return err
		}
		action = "online"
	}
	// Handle what each action does before it loads the stack.
	switch {
	case action == "start" && !s.settings.Enabled:
		return s.start() // which starts nothing, and says why
	case action == "enable" && !s.settings.Enabled:
		s.say("%s=true in %s", file.Enabled, s.settingsPath)
	case action == "online" && s.cluster == "":
		return s.errNoCluster()
	case action == "reload":
		if err := s.chooseRunning(); err != nil {
			return err
		}
	}
	if action == "load" || s.cluster == "" {
		actions, err := s.DryRun(false).Load(s.ctx)
		if err := cluster.PrintOutcome(s.Std.Out, actions, err, "already loaded: nothing to do"); err != nil {
			return err
		}
		_, err = cli.PrintLine(s.Std.Out, cli.DryRunDone)
		return err
	}
	preview, err := cluster.Plan(s.ctx, s.Env, "plan", s.cluster, true)
	if err != nil {
		return err
	}
	return cluster.PrintPreviewed(s.ctx, s.Env, preview, false) // false: as text, not JSON
}

// previewStop is --dry-run for the actions that stop something: stop, restart, force-reload, disable, unload,
// offline and force-offline. It makes the same checks as the action.
//
// It previews these steps:
//
//	offline                take the cluster offline; fails if it is in use
//	force-offline          evict the cluster's users, and take it offline
//	stop, unload           like offline, then unload the stack
//	disable                disable the service in the settings file, then stop
//	restart, force-reload  check that the cluster could start again, then take it offline and online;
//	                       if no cluster is running, like start
func (s *service) previewStop(action string) error {
	have, err := s.Manager(true).Registered()
	if err != nil {
		return err
	}
	isRestart := action == "restart" || action == "force-reload"
	if isRestart && have == nil && (s.settings.Enabled || s.always) {
		return s.previewStart("start")
	}
	restarts := isRestart && s.appliesTo(have)
	if restarts {
		if err := s.checkRestart(have.Name); err != nil {
			err = fmt.Errorf("cluster %s stays online, because it could not be started again: %w", have.Name, err)
			return front.Explain(s.Std.Err, err, true)
		}
	}
	if action != "force-offline" {
		if err := s.checkOffline(); err != nil {
			return err
		}
	}
	if action == "disable" && s.settings.Enabled {
		s.say("%s=false in %s", file.Enabled, s.settingsPath)
	}
	// Preview with force: either the action is force-offline, or the only users are the service's
	// own heartbeats.
	force := &cluster.Force{On: true, Grace: libo2cb.DefaultGrace}
	var steps string
	switch {
	case restarts, action == "offline", action == "force-offline":
		if s.appliesTo(have) {
			done, err := force.PreviewOffline(s.ctx, s.Env, have.Name)
			if err != nil {
				return err
			}
			steps = done.Text()
		}
	default:
		// stop, disable and unload also unload the stack. So does a restart that starts nothing.
		done, err := force.PreviewUnload(s.ctx, s.Env)
		if err != nil {
			return err
		}
		steps = done.Text()
	}
	if restarts {
		steps += "bring cluster " + have.Name + " online again\n"
	}
	return s.PrintDryRun(steps, "nothing runs: nothing to do")
}
