// SPDX-License-Identifier: Apache-2.0

package ubuntu

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestInitScript follows the advice for a service that has only an init script. The machine lacks the generator of
// their units, as systemd 260 does.
func TestInitScript(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, 2, install+"rm /usr/lib/systemd/system-generators/systemd-sysv-generator")
	s.run(s.alpha, `printf '#!/bin/sh\nexec sleep infinity\n' >/etc/init.d/shop; chmod +x /etc/init.d/shop; systemctl daemon-reload
		echo 'shop:server:run,:respawn:unit:shop.service' >/etc/cltab
		clinit check 2>&1 | grep 'write a unit that replaces /etc/init.d/shop'
		printf '[Service]\nExecStart=/etc/init.d/shop start\n' >/etc/systemd/system/shop.service; systemctl daemon-reload
		clinit check`)
}
