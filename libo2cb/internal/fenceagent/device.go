// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
)

// Device is the fence device of one node, as its file describes it. Its methods are safe for concurrent use. Those that
// take a context kill the agent's process group when the context ends or the agent exceeds its time limit.
type Device struct {
	Path  string // of the file
	Agent string // as in the file: a name or an absolute path

	root       string
	parameters []parameter
	checked    atomic.Pointer[checked]
}

// String returns the agent and the file, so that printing a Device shows no password.
func (d *Device) String() string { return d.name() + " in " + d.Path }

func (d *Device) name() string { return filepath.Base(d.Agent) }

// statusOff is the exit status with which the action status says "off".
const statusOff = 2

// Status asks the device whether the machine is on.
func (d *Device) Status(ctx context.Context) (on bool, err error) {
	r, err := d.call(ctx, "status")
	switch {
	case err != nil:
		return false, err
	case r.status == 0 && !r.stdout.hasLine("Status: OFF"):
		return true, nil
	// A shell or an interpreter that cannot run the agent also exits with 2, but complains.
	case r.status == statusOff && (r.stdout.hasLine("Status: OFF") || len(r.stderr.text) == 0 && !r.stdout.hasLine("Status: ON")):
		return false, nil
	}
	return false, d.failure(r)
}

// Off switches the machine off. It returns nil only if the device has reported afterwards that the machine is off.
// That includes a machine that was off before, so a wrong plug can look like success: see [Device.Status].
func (d *Device) Off(ctx context.Context) error { return d.set(ctx, "off", "OFF") }

// On switches the machine on. It returns nil only if the device has reported afterwards that the machine is on.
func (d *Device) On(ctx context.Context) error { return d.set(ctx, "on", "ON") }

func (d *Device) set(ctx context.Context, action, state string) error {
	r, err := d.call(ctx, action)
	switch {
	case err != nil:
		return err
	case r.status != 0:
		return d.failure(r)
	case r.stdout.hasLine("Success: Powered "+state) || r.stdout.hasLine("Success: Already "+state):
		return nil // the library of the agents prints this after it has read the state; a second call would delay the failover
	}
	on, err := d.Status(ctx)
	if err == nil && on != (action == "on") {
		err = fmt.Errorf("%s reported success, but its device says that the machine is not %s", d.name(), action)
	}
	return err
}

func (d *Device) call(ctx context.Context, action string) (*result, error) {
	c := d.checked.Load()
	if c == nil {
		return nil, fmt.Errorf("%s has not passed its check", d.Path)
	}
	return d.run(ctx, c.program, action, c.input, c.limit(action))
}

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
	if isOn(device["port_as_ip"]) && device["plug"] != "" {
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
