// SPDX-License-Identifier: Apache-2.0

package networkmanager

import "testing"

// The outputs are those of NetworkManager 1.42. distributions.TestSwitchOutage uses the real program.
func TestHasPendingProfile(t *testing.T) {
	const noCarrier, automatic = "ethernet\n20 (unavailable)", "yes:no:1234:802-3-ethernet"
	for _, c := range []struct {
		name, device, profiles, settings string
		want                             bool
	}{
		{"a switch is off", noCarrier, "no:yes:5678:loopback\n" + automatic, "eth1\nauto\nauto", true},
		{"a profile for a MAC address", noCarrier, automatic, "\nauto\nauto", true},
		{"only IPv6", noCarrier, automatic, "eth1\ndisabled\nmanual", true},
		{"a profile without an address", noCarrier, automatic, "eth1\ndisabled\nauto", false},
		{"the port of a bond", noCarrier, automatic, "eth1", false},
		{"no NetworkManager", "", "", "\nauto\nauto", false},
		{"no profile", noCarrier, "", "\nauto\nauto", false},
		{"the profile of another card", noCarrier, automatic, "eth2\nauto\nauto", false},
		{"a profile that another card uses", noCarrier, "yes:yes:1234:802-3-ethernet", "\nauto\nauto", false},
		{"a manual profile", noCarrier, "no:no:1234:802-3-ethernet", "eth1\nauto\nauto", false},
		{"an empty bridge", "bridge\n20 (unavailable)", automatic, "\nauto\nauto", false},
		{"an unmanaged card", "ethernet\n10 (unmanaged)", automatic, "eth1\nauto\nauto", false},
		{"DHCP has failed", "ethernet\n30 (disconnected)", automatic, "eth1\nauto\nauto", false},
	} {
		outputs := map[string]string{"eth1": c.device, "show": c.profiles, "1234": c.settings}
		if got := hasPendingProfile("eth1", func(args ...string) string { return outputs[args[len(args)-1]] }); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}
