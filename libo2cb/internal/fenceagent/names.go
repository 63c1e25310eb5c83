// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"slices"
	"strings"
)

// spelling returns a name without the differences of case, dashes and underscores.
func spelling(name string) string { return strings.ToLower(strings.ReplaceAll(name, "-", "_")) }

// keyOf returns the current name of a parameter. It knows the deprecated names that all agents share, so that files
// can be compared without the metadata.
func keyOf(name string) string {
	switch name = spelling(name); name {
	case "ipaddr":
		return "ip"
	case "port":
		return "plug"
	case "login":
		return "username"
	case "passwd":
		return "password"
	case "passwd_script":
		return "password_script"
	case "secure":
		return "ssh"
	case "sudo":
		return "use_sudo"
	case "cmd_prompt":
		return "command_prompt"
	case "option", "operation":
		return "action"
	}
	return name
}

func oneOf(key, words string) bool { return slices.Contains(strings.Fields(words), key) }

// isTuning reports whether a parameter only says how to talk to the device, and is no secret.
func isTuning(key string) bool {
	return oneOf(key, `delay power_timeout power_wait shell_timeout login_timeout disable_timeout stonith_status_sleep
		retry_on retries retrysleep timeout apitimeout ipmitool_timeout method missing_as_off quiet verbose verbose_level
		debug_file ssl ssl_secure ssl_insecure notls tls1.0 ssh inet4_only inet6_only use_sudo lanplus cipher privlvl auth
		snmp_version snmp_auth_prot snmp_priv_prot snmp_sec_level api_version identity_file port_as_ip pve_node_auto
		skip_race_check skip_os_shutdown msi ssh_path sudo_path telnet_path ipmitool_path gnutlscli_path`)
}

// isPublic reports whether a parameter's value may be shown. Agents keep adding secrets with new names, so every name
// that is not listed here counts as one.
func isPublic(key string) bool {
	return isTuning(key) || oneOf(key, `agent action ip ipport plug plug_separator switch target uuid nodename pve_node
		vmtype systems_uri redfish_uri region zone namespace managed vmware_datacenter`)
}

// isCredential reports whether a parameter's name says that it is for logging in.
func isCredential(key string) bool {
	return oneOf(key, "community hexadecimal_kg") || slices.ContainsFunc([]string{"pass", "pwd", "secret", "token", "key", "credential"},
		func(part string) bool { return strings.Contains(key, part) })
}

// boolean reads a value as agents do.
func boolean(value string) (is, valid bool) {
	value = strings.ToLower(value)
	is = oneOf(value, "1 yes on true")
	return is, is || oneOf(value, "0 no off false")
}

// isOff reports whether a value clearly switches a parameter off.
func isOff(value string) bool {
	is, valid := boolean(value)
	return valid && !is
}
