// SPDX-License-Identifier: Apache-2.0

// Package fenceagent switches a node off and on through a fence agent of ClusterLabs. [Load] reads the node's file, which
// names the agent and has its parameters. [Device.Check] compares them with the agent's metadata, and refuses agents
// and parameters with which "off" does not prove that the machine has stopped. o2cb-fence(5) describes the file.
//
// No error of this package contains a password.
//
// Do not use it to decide whether a node should be switched off, or to declare it dead: package fence does both.
//
// A fence agent is a program that controls one kind of fence device: a power strip, a hypervisor or a machine's
// management controller. It reads an action and its parameters from standard input, as name=value lines. The
// parameter "plug" names the outlet or virtual machine to switch. A parameter's "key" is its name in the form in
// which names are compared: see keyOf.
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
	checked    atomic.Pointer[checked] // the result of the last Check; nil unless that has passed
}

// String returns the agent and the file, so that printing a Device shows no password.
func (d *Device) String() string { return d.name() + " in " + d.Path }

func (d *Device) name() string { return filepath.Base(d.Agent) }

// Status asks the device about each outlet. The machine is on if any of them is.
func (d *Device) Status(ctx context.Context) (on bool, err error) {
	err = d.eachOutlet(func(c *checked, plug string, _ int) error {
		r, err := d.run(ctx, c, "status", c.input(plug, true), c.limit("status"))
		on = on || err == nil && !r.off
		return err
	})
	return on && err == nil, err
}

// Off switches the machine off. It returns nil only if the device has reported afterwards that each outlet is off.
// That includes a machine that was off before, so a wrong plug can look like success: see [Device.Status].
func (d *Device) Off(ctx context.Context) error { return d.set(ctx, "off") }

// On switches the machine on. It returns nil only if the device has reported afterwards that each outlet is on.
// If only some outlets are off, it switches those on.
func (d *Device) On(ctx context.Context) error { return d.set(ctx, "on") }

// set runs the action "off" or "on" for each outlet, and then makes sure that the device reports that state.
func (d *Device) set(ctx context.Context, action string) error {
	confirmed, state := false, strings.ToUpper(action)
	err := d.eachOutlet(func(c *checked, plug string, i int) error {
		// The parameter delay applies only to the first outlet.
		r, err := d.run(ctx, c, action, c.input(plug, i == 0), c.limit(action))
		if err != nil {
			return err
		}
		// The agents' common library prints these lines after it has read the state back. For a single outlet that
		// is proof enough, and a second call would delay the failover. With several outlets, confirmed ends as false
		// and all are read again, because they must be off at the same time.
		reported := r.stdout.hasLine("Success: Powered "+state) || r.stdout.hasLine("Success: Already "+state)
		confirmed = i == 0 && reported
		return nil
	})
	if err != nil || confirmed {
		return err
	}
	return d.eachOutlet(func(c *checked, plug string, _ int) error {
		r, err := d.run(ctx, c, "status", c.input(plug, true), c.limit("status"))
		if err == nil && r.off != (action == "off") {
			err = fmt.Errorf("%s reported success, but its device says that the machine is not %s", d.name(), action)
		}
		return err
	})
}

// eachOutlet calls do for one outlet after another, until it fails. Agents accept a list, but fence_apc_snmp and others
// then switch only its first outlet. Many power strips allow only one session at a time.
func (d *Device) eachOutlet(do func(c *checked, plug string, i int) error) error {
	c := d.checked.Load()
	if c == nil {
		return fmt.Errorf("%s has not passed its check", d.Path)
	}
	plugs := slices.DeleteFunc(splitPlugs(c.values), func(plug string) bool { return plug == "" })
	if len(plugs) < 2 {
		return do(c, c.values["plug"], 0)
	}
	for i, plug := range plugs {
		if err := do(c, plug, i); err != nil {
			return fmt.Errorf("plug %s: %w", plug, err)
		}
	}
	return nil
}

// splitPlugs returns the entries of the parameter plug. A machine with two power supplies has two.
func splitPlugs(values map[string]string) (plugs []string) {
	for plug := range strings.SplitSeq(values["plug"], cmp.Or(values["plug_separator"], ",")) {
		plugs = append(plugs, strings.TrimSpace(plug))
	}
	return plugs
}

// values returns the parameters by their keys.
func (d *Device) values() map[string]string {
	values := map[string]string{}
	for _, p := range d.parameters {
		values[p.key] = p.value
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

// target returns what identifies the device, and its plugs.
func (d *Device) target() (device map[string]string, plugs []string) {
	device = d.values()
	if isOn(device["port_as_ip"]) && device["plug"] != "" {
		// With port_as_ip, the parameter plug holds the device's address.
		device["ip"], device["plug"] = device["plug"], ""
	}
	plugs = splitPlugs(device)
	if device["ip"] == "" { // otherwise the address decides: many agents are one program with several names
		device["agent"] = filepath.Base(d.Agent)
	}
	device["ip"] = strings.ToLower(device["ip"])
	maps.DeleteFunc(device, func(key, _ string) bool {
		// The number of a virtual machine is unique in a Proxmox cluster, whichever host it is on.
		return isTuning(key) ||
			isCredential(key) ||
			oneOf(key, "plug plug_separator username ssh_options command_prompt pve_node vmtype")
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
