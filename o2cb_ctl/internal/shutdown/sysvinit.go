// SPDX-License-Identifier: Apache-2.0

package shutdown

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb"
)

// sysvinit implements initSystem.
type sysvinit struct {
	target goal
	links  string // the folder with the scripts of the runlevel
}

// stoppingSysvinit returns nil unless sysvinit is shutting the machine down. It checks the variable RUNLEVEL
// against init's own answer, because any caller can set it.
func stoppingSysvinit(ctx context.Context) initSystem {
	level := os.Getenv("RUNLEVEL")
	out, _ := exec.CommandContext(ctx, "/sbin/runlevel").Output() // the previous level, and the current one
	switch {
	case !strings.HasSuffix(string(out), " "+level+"\n"):
		// init is not in that runlevel.
	case level == "6":
		return sysvinit{reboot, "/etc/rc6.d"}
	case level == "0" && os.Getenv("INIT_HALT") == "HALT":
		return sysvinit{halt, "/etc/rc0.d"}
	case level == "0":
		return sysvinit{powerOff, "/etc/rc0.d"}
	}
	return nil
}

func (s sysvinit) goal() goal { return s.target }

func (sysvinit) clusterStopIsOver(context.Context) bool { return true }

// awaitServices does not wait. It reports whether sendsigs, the script that kills all processes, has run before
// ours.
func (s sysvinit) awaitServices(context.Context) bool {
	killer := s.script("sendsigs")
	return killer != "" && killer < s.script("o2cb")
}

// grace is short, because sendsigs has already given the processes their time.
func (sysvinit) grace(context.Context) time.Duration { return libo2cb.DefaultGrace }

// skipToEnd runs only the last scripts of the runlevel, and so skips the one that stops the network.
func (s sysvinit) skipToEnd(ctx context.Context) error {
	var errs []error
	for _, name := range []string{"umountfs", "umountroot", "kexec", "reboot", "halt"} {
		if script := s.script(name); script != "" {
			errs = append(errs, exec.CommandContext(ctx, script, "stop").Run())
		}
	}
	return errors.Join(errs...)
}

// script returns the link that stops a service in this runlevel, or "". The links sort in the order in which they run.
func (s sysvinit) script(name string) string {
	if found, _ := filepath.Glob(filepath.Join(s.links, "K[0-9][0-9]"+name)); len(found) > 0 {
		return found[0]
	}
	return ""
}
