// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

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

// refusal says why an agent with this metadata gives no proof, or returns "".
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

// ignoresPlug reports whether the agent is that of a management controller. Two other agents have port_as_ip too.
func (m *metadata) ignoresPlug() bool {
	return m.find("port_as_ip") != nil && !oneOf(m.Name, "fence_powerman fence_vmware")
}

func isSet(attribute string) bool { return attribute != "" && !isOff(attribute) }

// find returns the declaration of a name, or nil. It prefers the exact name to another spelling or an alias.
func (m *metadata) find(name string) *declared {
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

// isOn and isOff read a flag as agents do. A value can be neither.
func isOn(value string) bool  { return oneOf(strings.ToLower(value), "1 yes on true") }
func isOff(value string) bool { return oneOf(strings.ToLower(value), "0 no off false") }

// hidden replaces a secret.
const hidden = "***"

// Redact returns the text of a node's file without its secrets, line for line. The file need not be valid. It keeps
// only the values of parameters that are known to be harmless, and no comments: they often have the previous password.
func Redact(saved string) string {
	var out strings.Builder
	for _, line := range lines(saved) {
		p, err := parseLine(line)
		switch key := p.key; {
		case strings.TrimSpace(line) == "":
		case err != nil:
			fmt.Fprintf(&out, "# (left out: %v)", err)
		case p.name == "":
			out.WriteString("# (comment left out)")
		case isPublic(key) && !strings.ContainsAny(p.value, "=@ \t"): // no second parameter, no user:password@host
			out.WriteString(p.name + "=" + p.value)
		case isPublic(key) || oneOf(key, `username password password_script community snmp_priv_passwd hexadecimal_kg
			access_key secret_key apikey token api_token ssh_options command_prompt`):
			out.WriteString(p.name + "=" + hidden)
		default: // a password on a line of its own can look like a name
			out.WriteString("# (another parameter left out)")
		}
		out.WriteByte('\n')
	}
	return out.String()
}

// scrub removes the file's secrets from what the agent has printed, also in the encodings that agents use.
func (d *Device) scrub(text string) string {
	values := d.values()
	var secrets []string
	for key, value := range values {
		// Replacing every "1" or "on" would make the message unreadable.
		if isPublic(key) || !isCredential(key) && len(value) < 4 {
			continue
		}
		escaped := strings.ReplaceAll(value, `\`, `\\`)
		secrets = append(secrets, value, strings.TrimSpace(value), url.QueryEscape(value), url.PathEscape(value),
			escaped, strings.ReplaceAll(escaped, `'`, `\'`), strings.ReplaceAll(escaped, `"`, `\"`),
			strings.ReplaceAll(value, `'`, `'"'"'`),
			base64.StdEncoding.EncodeToString([]byte(values["username"]+":"+value)))
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one may be part of another
	var pairs []string
	for _, secret := range secrets {
		if secret != "" {
			pairs = append(pairs, secret, hidden)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
