// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// values returns the parameters by their keys.
func (d *Device) values() map[string]string {
	values := map[string]string{}
	for _, p := range d.parameters {
		values[p.key()] = p.value
	}
	return values
}

// Same reports whether two files have the same agent and the same parameters, in any order. Either may be nil.
func (d *Device) Same(other *Device) bool {
	if d == nil || other == nil {
		return d == other
	}
	return d.Agent == other.Agent && maps.Equal(d.values(), other.values())
}

// SameTarget reports whether two files would switch the same machine, as after a file was copied and its plug was not
// changed. It ignores credentials, delays and timeouts. It cannot tell that a host name and an address are the same.
func (d *Device) SameTarget(other *Device) bool {
	if d == nil || other == nil {
		return false
	}
	device, plugs := d.target()
	otherDevice, otherPlugs := other.target()
	return maps.Equal(device, otherDevice) &&
		slices.ContainsFunc(plugs, func(plug string) bool { return slices.Contains(otherPlugs, plug) })
}

// target returns what identifies the device, and its plugs: a machine with two power supplies has two.
func (d *Device) target() (device map[string]string, plugs []string) {
	device = d.values()
	if asAddress, _ := boolean(device["port_as_ip"]); asAddress && device["plug"] != "" {
		device["ip"], device["plug"] = device["plug"], ""
	}
	for plug := range strings.SplitSeq(device["plug"], cmp.Or(device["plug_separator"], ",")) {
		plugs = append(plugs, strings.TrimSpace(plug))
	}
	if device["ip"] == "" { // otherwise the address decides: many agents are one program with several names
		device["agent"] = filepath.Base(d.Agent)
	}
	device["ip"] = strings.ToLower(device["ip"])
	maps.DeleteFunc(device, func(key, _ string) bool {
		// The number of a virtual machine is unique in a Proxmox cluster, whichever host it is on.
		return isTuning(key) || isCredential(key) || oneOf(key, "plug plug_separator username ssh_options command_prompt pve_node vmtype")
	})
	return device, plugs
}

// Target returns a digest of what identifies the machine. It changes with the address and the plugs, and not with a password.
func (d *Device) Target() uint64 {
	device, plugs := d.target()
	slices.Sort(plugs)
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %q", device, plugs))
	return binary.BigEndian.Uint64(digest[:])
}
