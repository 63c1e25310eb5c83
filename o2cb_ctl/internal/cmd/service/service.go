// SPDX-License-Identifier: Apache-2.0

// Package service implements the verb service: the actions of /etc/init.d/o2cb, with the output of
// the C init script and LSB exit statuses.
//
// The C init script is the one of ocfs2-tools, which this program replaces. Its lines of output are called
// the dialogue, and it calls the kernel modules and their file systems the driver. The settings are the file
// /etc/default/o2cb or /etc/sysconfig/o2cb. They say whether the boot starts a cluster, and which one.
package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// Exit statuses of an init script, from "Init Script Actions" in the LSB Core specification. The
// script itself exits with 5 if the program is not installed. The action status uses
// inspect.StatusOffline.
const (
	serviceFailed        = 1
	servicePrivilege     = 4
	serviceNotConfigured = 6
	serviceNotRunning    = 7

	// start --wait did not find a heartbeat's disk or the node's address, or other nodes kept aborting it.
	// The LSB reserves 150 to 199 for applications. o2cb-cluster.service retries after this status.
	serviceTryLater = 150

	// is-enabled could not read the settings. As an ExecCondition= (systemd.service(5)), this
	// status fails the unit, while 1 only skips it.
	conditionFailed = 255
)

// service is the state of one call of the init script.
type service struct {
	*front.Env
	ctx          context.Context
	settings     *file.Settings // the parsed settings file
	settingsPath string         // the path of the settings file
	named        string         // the cluster on the command line; empty for none
	cluster      string         // named, or else the boot cluster; may be empty
	monitor      bool           // start and stop o2hbmonitor with the cluster
	wait         time.Duration  // how long to wait for a heartbeat's disk
	always       bool           // start a cluster whatever O2CB_ENABLED is, or fail
	dryRun       bool           // print the steps only
	timing       cluster.Timing // defaults for the settings; zero keeps the kernel's values
	stderr       sync.Mutex     // guards Std.Err while heartbeats start
}

// action is one action of the init script.
type action struct {
	name string
	do   func(*service) error
	// preview prints the steps for --dry-run, or fails as the action would. It is nil for read-only
	// actions.
	preview func(s *service, action string) error
	// needsSettings is false for actions that only stop or read, so that a broken settings file
	// cannot prevent a stop.
	needsSettings bool
}

// serviceActions returns the actions in the order of the init script's usage.
func serviceActions() []action {
	start, stop := (*service).previewStart, (*service).previewStop
	return []action{
		{"start", (*service).start, start, true},
		{"stop", (*service).stop, stop, false},
		{"restart", (*service).restart, stop, true},
		{"force-reload", (*service).restart, stop, true},
		{"reload", (*service).reload, start, true},
		{"enable", (*service).enable, start, true},
		{"disable", (*service).disable, stop, true},
		{"load", (*service).load, start, true},
		{"unload", (*service).unload, stop, false},
		{"online", (*service).online, start, true},
		{"offline", (*service).offline, stop, false},
		{"force-offline", (*service).forceOffline, stop, false},
		{"status", (*service).status, nil, false},
		{"online-status", (*service).onlineStatus, nil, false},
		{"is-enabled", (*service).isEnabled, nil, false},
	}
}

func serviceActionNames() []string {
	var names []string
	for _, a := range serviceActions() {
		names = append(names, a.name)
	}
	return names
}

// New returns the verb service.
func New(env *front.Env) *cobra.Command {
	var noMonitor, always bool
	var care front.Caution
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "service ACTION [CLUSTER]",
		Short: "Do the work of the init script: start, stop, status …",
		Long: `service does the work of /etc/init.d/o2cb. It prints the lines that the script always
printed, and exits with LSB statuses. CLUSTER defaults to O2CB_BOOTCLUSTER in the
settings file, /etc/sysconfig/o2cb or /etc/default/o2cb.

  start          if O2CB_ENABLED is true: load, and online if a cluster is named
  stop           offline, then unload what no other program needs
  unload         the same, but refuse if another program needs a module
  restart, force-reload
                 offline, then online again (if no cluster runs: stop, start)
  reload         change the running cluster to what the files say
  enable         set O2CB_ENABLED to true, then start
  disable        set O2CB_ENABLED to false, then stop
  load           load the modules, mount configfs and dlmfs
  online         load, then start the cluster and its global heartbeat, or the
                 heartbeats of /etc/ocfs2/heartbeats
  offline        stop the cluster, but refuse while it is in use
  force-offline  the same, but first stop the processes that use it
  status         show what is loaded, and whether the cluster is online
  online-status  print one word: online, offline or error
  is-enabled     print one word: enabled or disabled

Only force-offline stops processes. The other actions refuse while the cluster is in
use, name the processes, and leave the cluster online.

Exit status:
  0  done, or nothing to do
  1  refused or failed, or online-status: offline, or is-enabled: disabled
  2  online-status: error
  3  status: the cluster is not online
  4  not root
  6  not configured: no such cluster, or files with errors
  7  reload: no cluster is online
  150  start --wait: a heartbeat's disk or this node's address is absent, or
       other nodes kept joining or leaving
  255  is-enabled: the settings cannot be read`,
		Example: `  o2cb_ctl service start
  o2cb_ctl service online web
  o2cb_ctl service status`,
		Args:      cobra.RangeArgs(1, 2),
		ValidArgs: serviceActionNames(),
		RunE: func(cmd *cobra.Command, args []string) error {
			s := newServiceAction(cmd.Context(), env)
			s.monitor = s.monitor && !noMonitor
			s.wait, s.always = wait, always
			s.dryRun = care.DryRun
			return s.run(args[0], cli.Optional(args[1:]))
		},
	}
	cmd.Flags().BoolVar(&noMonitor, "no-monitor", false, "do not start or stop o2hbmonitor")
	cmd.Flags().BoolVar(&always, "always", false,
		"with start: also if O2CB_ENABLED is not true, and fail if no cluster is named")
	care.AddDryRun(cmd.Flags())
	cmd.Flags().DurationVar(&wait, "wait", 0,
		"`TIME` with start: wait this long for the disk of a heartbeat, such as 90s")
	return cmd
}

// run does one action. A failure carries the exit status of an init script.
func (s *service) run(name, clusterName string) error {
	i := slices.Index(serviceActionNames(), name)
	if i < 0 {
		return cli.BadUsage(fmt.Errorf("unknown action %q; one of %s", name, strings.Join(serviceActionNames(), ", ")))
	}
	a := serviceActions()[i]
	// is-enabled reads the settings itself, because it has its own exit status for a failure.
	if name == "is-enabled" {
		return a.do(s)
	}
	if err := s.read(clusterName); err != nil {
		if a.needsSettings {
			return withServiceStatus(err)
		}
		fmt.Fprintf(s.Std.Err, "o2cb_ctl: warning: %s continues without the settings: %s\n",
			name, cli.Visible(err.Error()))
		s.settings = &file.Settings{}
		s.named = clusterName
		s.cluster = clusterName
	}
	if s.dryRun && a.preview != nil {
		return withServiceStatus(a.preview(s, name))
	}
	s.StartsOrStops = a.preview != nil // only read-only actions have no preview
	return withServiceStatus(a.do(s))
}

// read reads the settings, and selects the cluster. clusterName is empty if the command line names none.
func (s *service) read(clusterName string) error {
	var err error
	if s.settingsPath, err = file.Path(s.Root); err != nil {
		return err
	}
	var findings file.Findings
	if s.settings, findings, err = file.Load(s.settingsPath); err != nil {
		return err
	}
	if err := findings.ErrPermissive(); err != nil {
		return err
	}
	if s.settings.Stack != "" && s.settings.Stack != stack.Label {
		return cli.WithStatus(serviceNotConfigured,
			fmt.Errorf("%s names the cluster stack %s in %s, and this program runs %s; the user stacks are started by their cluster manager, pacemaker; "+
				"if that is a mistake, type: o2cb_ctl configure --stack %[4]s",
				s.settingsPath, s.settings.Stack, file.Stack, stack.Label))
	}
	s.named, s.cluster = clusterName, cmp.Or(clusterName, s.settings.BootCluster)
	return nil
}

// say prints a line of the dialogue.
func (s *service) say(format string, args ...any) {
	fmt.Fprintf(s.Std.Out, format+"\n", args...)
}

// withServiceStatus gives a failure the exit status of an init script, unless it has one.
func withServiceStatus(err error) error {
	switch {
	case err == nil, errors.As(err, new(cli.SilentError)), errors.As(err, new(cli.StatusError)):
		return err
	case os.Geteuid() != 0 && (errors.Is(err, unix.EACCES) || errors.Is(err, unix.EPERM)):
		return cli.WithStatus(servicePrivilege, err)
	case isMisconfigured(err):
		return cli.WithStatus(serviceNotConfigured, err)
	}
	return cli.WithStatus(serviceFailed, err)
}

// isMisconfigured reports whether err must be fixed in the configuration or the settings.
func isMisconfigured(err error) bool {
	return errors.As(err, new(*conf.InvalidError)) ||
		errors.As(err, new(*file.InvalidError)) ||
		errors.As(err, new(*libo2cb.UnknownClusterError)) ||
		errors.As(err, new(*libo2cb.UnknownNodeError)) ||
		errors.As(err, new(*cluster.LocalNodeError)) ||
		errors.As(err, new(*libo2cb.LocalAddressError)) ||
		errors.Is(err, libo2cb.ErrNoRegions)
}

// newServiceAction returns the state for one action. It manages o2hbmonitor only if the root is
// this machine's.
func newServiceAction(ctx context.Context, env *front.Env) *service {
	return &service{Env: env, ctx: ctx, monitor: env.Root == "/"}
}
