// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"fmt"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// enable enables the service at boot, and starts it.
func (s *service) enable() error {
	if !s.settings.Enabled {
		if err := s.setEnabled(true); err != nil {
			return err
		}
	}
	return s.AdviseForImage(s.start(),
		"write only the file with: o2cb_ctl --root="+shellword.Quote(s.Root)+" configure --no-start --enabled")
}

// disable disables the service at boot, and stops it. It changes nothing if the cluster is in use.
func (s *service) disable() error {
	if s.checkOffline() != nil {
		return s.offline() // fails, and names the cluster's users
	}
	if err := s.setEnabled(false); err != nil {
		return err
	}
	return s.AdviseForImage(s.stop(),
		"write only the file with: o2cb_ctl --root="+shellword.Quote(s.Root)+" configure --no-start --enabled=false")
}

// setEnabled writes O2CB_ENABLED to the settings file if its value differs.
func (s *service) setEnabled(enabled bool) error {
	edited, err := file.EnableBoot(s.ctx, s.settingsPath, enabled)
	if err != nil {
		s.say("Writing O2CB configuration: Failed")
		return err
	}
	if edited.Created || len(edited.Changed) > 0 {
		s.say("Writing O2CB configuration: OK")
	}
	s.settings.Enabled = enabled
	return nil
}

// isEnabled prints whether a boot starts the service.
func (s *service) isEnabled() error {
	path, err := file.Path(s.Root)
	if err != nil {
		return cli.WithStatus(conditionFailed, err)
	}
	enabled, err := file.StartsAtBoot(path)
	if err != nil {
		return cli.WithStatus(conditionFailed, err)
	}
	s.say("%s", word(enabled, "enabled", "disabled"))
	s.explainBoot(enabled)
	if !enabled {
		return cli.ExitStatus(1)
	}
	return nil
}

// StartBoot starts what the settings start at boot, as the init script does.
func StartBoot(ctx context.Context, env *front.Env) error {
	boot := newServiceAction(ctx, env)
	return boot.run("start", "")
}

// explainBoot warns if a probable mistake keeps the cluster from starting at boot: a misspelt
// variable, an unrecognized value, or a file that is not read.
func (s *service) explainBoot(enabled bool) {
	why, is, err := file.Disabled(s.Root)
	if enabled {
		why, is, err = file.Clusterless(s.Root, nil)
	}
	isMistake := why.Code != file.CodeDisabled && why.Code != file.CodeUnknownCluster
	if err == nil && is && isMistake {
		s.sayWhy("the next boot does not start the cluster, probably because of a mistake in the settings", why)
	}
}

// sayWhy says in one line what does not start, and why.
func (s *service) sayWhy(what string, why file.Finding) {
	fmt.Fprintf(s.Std.Err, "o2cb_ctl: %s: %s:%d: %s; fix: %s\n",
		what, why.File, why.Line, cli.Visible(why.Found), cli.Visible(why.Mend))
}
