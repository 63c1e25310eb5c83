// SPDX-License-Identifier: Apache-2.0

package fenceagent

import "strings"

// refusedAgent says why the success of an agent does not prove that a machine has stopped. It returns "" for the
// agents that are judged by their metadata alone.
func refusedAgent(name string) string {
	switch name = strings.TrimPrefix(spelling(name), "fence_"); {
	case oneOf(name, "scsi mpath nvme sanlock brocade cisco_mds sanbox2 mcdata vixel"):
		return "cuts the node off from its storage and leaves it running"
	case oneOf(name, "ifmib aws_vpc_net"):
		return "cuts the node off from the network and leaves it running"
	case oneOf(name, "sbd watchdog"):
		return "relies on the node to reset itself, and cannot see whether it is off"
	case oneOf(name, "crosslink"):
		return "takes a node that answers no ping for switched off"
	case oneOf(name, "docker"):
		return "stops a container, and leaves the kernel running that has the volumes"
	case oneOf(name, "zvm zvmip"):
		return "takes a machine that does not exist for switched off"
	case oneOf(name, "ovh rcd_serial"):
		return "can only restart a machine"
	case oneOf(name, "legacy"):
		return "runs other programs, which cannot be checked"
	case oneOf(name, "kdump kdump_send compute evacuate ack_manual manual node tool"),
		strings.HasPrefix(name, "dummy"), strings.HasPrefix(name, "heuristics"):
		return "switches nothing off"
	}
	return ""
}

// refusedValue says what is wrong with a parameter, and what to do, or returns "". It also judges the agent's defaults.
func refusedValue(key, value string) (why, fix string) {
	const remove = "remove the line"
	switch {
	case key == "method" && !strings.EqualFold(value, "onoff"):
		return "with a method other than onoff, the agent can report success before the power is off", "write method=onoff"
	case key == "vmtype" && strings.EqualFold(value, "lxc"):
		return "stopping a container leaves the kernel running that has the volumes", "name a virtual machine"
	case isOff(value):
	case key == "missing_as_off":
		return "with missing_as_off, a machine that the device does not find counts as off", remove
	case key == "network_fencing":
		return "with network_fencing, the node keeps running", remove
	case key == "earlyexit":
		return "with earlyexit, the agent reports success before the power is off", remove
	case oneOf(key, "help version"):
		return "with " + key + ", the agent reports success and does nothing", remove
	case oneOf(key, "verbose verbose_level boto3_debug"):
		return "with " + key + ", the agent can write passwords to the system log", remove
	}
	return "", ""
}
