// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/o2cb-go/o2cb/internal/mounts/mountunit"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// ExtendTimeout asks systemd to allow the current start or stop of this process's unit at least d from now.
func ExtendTimeout(d time.Duration) {
	_, _ = systemd.SdNotify(false, fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", d.Microseconds())) // otherwise the unit's own limit applies
}

// MountTimeout returns a timeout that is long enough for any mount, given the settings of the machine at root.
func MountTimeout(root string) time.Duration {
	set, _, _, err := settings.LoadMachine(root)
	if err != nil || set == nil {
		return mountunit.MinTimeout
	}
	return mountunit.Timeout(set.Timing().DeadTime())
}
