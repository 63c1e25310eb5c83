// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// This file reads the XML that an agent prints for the action "metadata", and compares the names of parameters.

// metadata is how an agent describes itself.
type metadata struct {
	XMLName    xml.Name   `xml:"resource-agent"`
	Name       string     `xml:"name,attr"`
	Parameters []declared `xml:"parameters>parameter"`
	Actions    []struct {
		Name      string `xml:"name,attr"`
		Automatic string `xml:"automatic,attr"`
		Required  string `xml:"required,attr"` // the older name of automatic
		OnTarget  string `xml:"on_target,attr"`
	} `xml:"actions>action"`
}

// declared is a parameter that an agent has.
type declared struct {
	Name       string `xml:"name,attr"`
	Required   string `xml:"required,attr"`
	Deprecated string `xml:"deprecated,attr"`
	Obsoletes  string `xml:"obsoletes,attr"`
	Content    struct {
		Type    string `xml:"type,attr"`
		Default string `xml:"default,attr"`
		Options []struct {
			Value string `xml:"value,attr"`
		} `xml:"option"`
	} `xml:"content"`
}

func parseMetadata(text string) (*metadata, error) {
	decoder := xml.NewDecoder(strings.NewReader(text))
	decoder.Strict = false // agents do not escape their descriptions
	decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	m := new(metadata)
	return m, decoder.Decode(m)
}

// refusal says why an agent with this metadata cannot prove that a node is off, or returns "" if it can.
func (m *metadata) refusal() string {
	if why := refusedAgent(m.Name); why != "" {
		return why
	}
	var actions []string
	for _, a := range m.Actions {
		// A node that needs "on" before it starts, or runs "on" itself, has not been switched off.
		unfences := isSet(a.Automatic) || isSet(a.Required) || isSet(a.OnTarget)
		if a.Name == "on" && unfences {
			return "cuts the node off from its storage or network and leaves it running"
		}
		actions = append(actions, a.Name)
	}
	for _, needed := range []string{"off", "status"} {
		if !slices.Contains(actions, needed) {
			return "has no action " + needed
		}
	}
	return ""
}

// ignoresPlug reports whether the agent is that of a management controller, which serves one machine and so ignores
// the parameter plug. Such agents declare port_as_ip. Two others declare it too, but do use the plug.
func (m *metadata) ignoresPlug() bool {
	return m.find("port_as_ip") != nil && !oneOf(m.Name, "fence_powerman fence_vmware")
}

// isSet reports whether an attribute of the metadata is present, and is not a word for "off".
func isSet(attribute string) bool { return attribute != "" && !isOff(attribute) }

// find returns the declaration of a name, or nil. It prefers the exact name to another spelling or an alias.
func (m *metadata) find(name string) *declared {
	// strings.Clone leaves a name unchanged, so the first round compares exact names.
	for _, form := range []func(string) string{strings.Clone, spelling, keyOf} {
		if i := slices.IndexFunc(m.Parameters, func(p declared) bool { return form(p.Name) == form(name) }); i >= 0 {
			return &m.Parameters[i]
		}
	}
	return nil
}

// key returns the key of a parameter's current name.
func (m *metadata) key(p *declared) string {
	if i := slices.IndexFunc(m.Parameters, func(newer declared) bool { return newer.Obsoletes == p.Name }); i >= 0 {
		p = &m.Parameters[i]
	}
	return keyOf(p.Name)
}

// nearest returns the parameter that a misspelt name probably means, or "".
func (m *metadata) nearest(name string) string {
	var names []string
	for _, p := range m.Parameters {
		if !isSet(p.Deprecated) && keyOf(p.Name) != "action" {
			names = append(names, p.Name)
		}
	}
	synonyms := map[string]string{
		"user":     "username",
		"host":     "ip",
		"hostname": "ip",
		"address":  "ip",
		"vm":       "plug",
		"vmid":     "plug",
		"outlet":   "plug",
	}
	return textfile.Nearest(cmp.Or(synonyms[spelling(name)], name), names)
}

// checkValue checks a value against the parameter's type. The error does not contain the value.
func (p *declared) checkValue(value string) error {
	var options []string
	for _, option := range p.Content.Options {
		options = append(options, option.Value)
	}
	_, notNumber := strconv.ParseInt(value, 10, 32)
	_, notSeconds := strconv.ParseUint(value, 10, 16)
	switch kind := p.Content.Type; {
	case kind == "boolean" && !isOn(value) && !isOff(value):
		return errors.New(p.Name + " must be 1 or 0")
	case kind == "integer" && notNumber != nil:
		return errors.New(p.Name + " must be a whole number")
	case (kind == "second" || keyOf(p.Name) == "delay") && notSeconds != nil:
		return errors.New(p.Name + " must be a whole number of seconds, without a unit")
	case len(options) > 0 && !slices.ContainsFunc(options, func(o string) bool { return strings.EqualFold(o, value) }):
		return fmt.Errorf("%s must be one of %s", p.Name, strings.Join(options, ", "))
	}
	return nil
}

// spelling returns a name without the differences of case, dashes and underscores.
func spelling(name string) string { return strings.ToLower(strings.ReplaceAll(name, "-", "_")) }

// currentNames maps the deprecated names that all agents share, so that files can be compared without the metadata.
var currentNames = map[string]string{
	"ipaddr": "ip", "port": "plug", "login": "username", "passwd": "password", "passwd_script": "password_script",
	"secure": "ssh", "sudo": "use_sudo", "cmd_prompt": "command_prompt", "option": "action", "operation": "action",
}

// keyOf returns the current name of a parameter.
func keyOf(name string) string { return cmp.Or(currentNames[spelling(name)], spelling(name)) }

// oneOf reports whether key is in words, a list separated by white space.
func oneOf(key, words string) bool { return slices.Contains(strings.Fields(words), key) }

// isTuning reports whether a parameter only says how to talk to the device, and is no secret.
func isTuning(key string) bool {
	return oneOf(key, `delay power_timeout power_wait shell_timeout login_timeout disable_timeout stonith_status_sleep
		retry_on retries retrysleep timeout apitimeout ipmitool_timeout method missing_as_off quiet verbose verbose_level
		debug_file ssl ssl_secure ssl_insecure notls tls1.0 ssh inet4_only inet6_only use_sudo lanplus cipher privlvl auth
		snmp_version snmp_auth_prot snmp_priv_prot snmp_sec_level api_version identity_file port_as_ip pve_node_auto
		skip_race_check skip_os_shutdown msi ssh_path sudo_path telnet_path ipmitool_path gnutlscli_path`)
}

// isOn and isOff read a flag as agents do. A value can be neither.
func isOn(value string) bool  { return oneOf(strings.ToLower(value), "1 yes on true") }
func isOff(value string) bool { return oneOf(strings.ToLower(value), "0 no off false") }
