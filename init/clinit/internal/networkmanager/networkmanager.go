// SPDX-License-Identifier: Apache-2.0

// Package networkmanager finds out when an address must not be added to an interface.
//
// NetworkManager removes all addresses from an interface that has lost its carrier. If an address appears there
// afterwards, it assumes that another program manages the interface. It then does not restore the node's own address
// and routes when the carrier returns.
package networkmanager

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/netif"
)

// Check returns an error if an address must not be added to the named interface now. It accepts an unknown name.
func Check(name string) error {
	if link, err := net.InterfaceByName(name); err != nil || !awaitsCarrier(link) {
		return nil
	}
	return fmt.Errorf("the link of %s is down, and NetworkManager must configure it first: check the cable and the switch", name)
}

// awaitsCarrier reports whether NetworkManager will configure an interface when its carrier returns. The kernel's flags
// cannot tell: an empty bridge has no carrier either, and NetworkManager may not have noticed the return yet.
func awaitsCarrier(link *net.Interface) bool {
	all, _ := netif.ByIndex() // after an error there are none
	// An interface that has an address is not waiting to be configured.
	if slices.ContainsFunc(all[link.Index], func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() }) {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second) // D-Bus gives up after 25
	defer cancel()
	pending := hasPendingProfile(link.Name, func(args ...string) string {
		cmd := exec.CommandContext(ctx, "nmcli", append([]string{"--get-values"}, args...)...)
		cmd.Env = append(os.Environ(), "LC_ALL=C")
		out, _ := cmd.Output() // it is empty if NetworkManager is not installed or does not run
		return strings.TrimSuffix(string(out), "\n")
	})
	if ctx.Err() != nil {
		// NetworkManager has not answered, so refuse the address if the link is down. A refused start is repeated, but
		// lost routes need an administrator.
		return link.Flags&net.FlagRunning == 0
	}
	return pending
}

// hasPendingProfile reports whether a device is unavailable, and has an automatic profile with an address. query returns
// the output of nmcli --get-values.
func hasPendingProfile(device string, query func(args ...string) string) bool {
	const unavailable = "20 " // NM_DEVICE_STATE_UNAVAILABLE
	deviceType, state, _ := strings.Cut(query("GENERAL.TYPE,GENERAL.STATE", "device", "show", device), "\n")
	if !strings.HasPrefix(state, unavailable) {
		return false
	}
	for line := range strings.FieldsSeq(query("AUTOCONNECT,ACTIVE,UUID,TYPE", "connection", "show")) {
		// Look for a profile that connects automatically ("yes") and is not active ("no").
		profile, pending := strings.CutPrefix(line, "yes:no:")
		if !pending {
			continue
		}
		uuid, profileType, _ := strings.Cut(profile, ":")
		settings := strings.Split(query("connection.interface-name,ipv4.method,ipv6.method", "connection", "show", "uuid", uuid), "\n")
		if len(settings) < 3 { // the port of a bond or bridge has no IP settings
			continue
		}
		name := settings[0]
		ipv4 := settings[1]
		ipv6 := settings[2]
		// A profile can also select its device in other ways. Its type is a longer name, such as 802-3-ethernet.
		matches := name == device || name == "" && strings.HasSuffix(profileType, deviceType)
		setsAddress := ipv4 != "disabled" || ipv6 == "manual" || ipv6 == "dhcp" // "auto" is only the default
		if matches && setsAddress {
			return true
		}
	}
	return false
}
