// SPDX-License-Identifier: Apache-2.0

package ubuntu

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestPowerCutAfterBoot: why does not explain a power cut with the reboot before it, although the journal lacks the short boot.
func TestPowerCutAfterBoot(t *testing.T) {
	rig.Soak(t)
	// However slow the boot is, the kernel must not write the journal back before the cut.
	s := newSite(t, 2, install+"echo vm.dirty_expire_centisecs=60000 >/etc/sysctl.d/lab.conf")
	s.init()
	booted.Reboot(t, s.beta, "systemd")
	s.run(s.beta, "o2cb_ctl why --no-peers | grep 'Nothing failed'")
	s.beta.PowerOff()
	booted.Boot(t, s.beta, "systemd")
	for _, options := range []string{"--no-peers", ""} {
		s.asAnn(s.beta, "o2cb_ctl why "+options, 0, `(?m)^beta (started after its clean shutdown|ended) .*a power cut`)
	}
}
