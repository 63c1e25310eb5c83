// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
)

// ExtendTimeout asks systemd to allow the current start or stop of this process's unit at least d from now.
func ExtendTimeout(d time.Duration) {
	_, _ = systemd.SdNotify(false, fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", d.Microseconds())) // otherwise the unit's own limit applies
}
