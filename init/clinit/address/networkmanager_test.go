// SPDX-License-Identifier: Apache-2.0

package address

import "testing"

// The outputs are those of NetworkManager 1.42. distributions.TestSwitchOutage uses the real program.
func TestHasPendingProfile(t *testing.T) {
	const noCarrier, automatic = "ethernet\n20 (unavailable)", "yes:no:1234:802-3-ethernet"
	for _, c := range []struct {
		name, device, profiles, boundTo string
		want                            bool
	}{
		{"a switch is off", noCarrier, "no:yes:5678:loopback\n" + automatic, "eth1", true},
		{"a profile for a MAC address", noCarrier, automatic, "", true},
		{"no NetworkManager", "", "", "", false},
		{"no profile", noCarrier, "", "", false},
		{"the profile of another card", noCarrier, automatic, "eth2", false},
		{"a profile that another card uses", noCarrier, "yes:yes:1234:802-3-ethernet", "", false},
		{"a manual profile", noCarrier, "no:no:1234:802-3-ethernet", "eth1", false},
		{"an empty bridge", "bridge\n20 (unavailable)", automatic, "", false},
		{"an unmanaged card", "ethernet\n10 (unmanaged)", automatic, "eth1", false},
		{"DHCP has failed", "ethernet\n30 (disconnected)", automatic, "eth1", false},
	} {
		outputs := map[string]string{"eth1": c.device, "show": c.profiles, "1234": c.boundTo}
		if got := hasPendingProfile("eth1", func(args ...string) string { return outputs[args[len(args)-1]] }); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}
