// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// isPublic reports whether a parameter's value may be shown. Agents keep adding secrets with new names, so every name
// that is not listed here counts as one.
func isPublic(key string) bool {
	return isTuning(key) || oneOf(key, `agent action ip ipport plug plug_separator switch target uuid nodename pve_node
		vmtype systems_uri redfish_uri region zone namespace managed vmware_datacenter`)
}

// isCredential reports whether a parameter's name says that it is for logging in.
func isCredential(key string) bool {
	return oneOf(key, "community hexadecimal_kg") ||
		slices.ContainsFunc([]string{"pass", "pwd", "secret", "token", "key", "credential"},
			func(part string) bool { return strings.Contains(key, part) })
}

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
			// An empty line stays empty.
		case err != nil:
			fmt.Fprintf(&out, "# (left out: %v)", err)
		case p.name == "":
			out.WriteString("# (comment left out)")
		case isPublic(key) && !strings.ContainsAny(p.value, "=@ \t"): // no second parameter, no user:password@host
			out.WriteString(p.name + "=" + p.value)
		case isPublic(key) || oneOf(key, `username password password_script community snmp_priv_passwd hexadecimal_kg
			access_key secret_key apikey token api_token ssh_options command_prompt`):
			// The name is a known one and may be shown, but the value may not.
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
		// An agent may print the value as it is, in a URL, in a quoted string, quoted for a shell, or in the header
		// of HTTP basic authentication.
		escaped := strings.ReplaceAll(value, `\`, `\\`)
		secrets = append(secrets, value, strings.TrimSpace(value), url.QueryEscape(value), url.PathEscape(value),
			escaped, strings.ReplaceAll(escaped, `'`, `\'`), strings.ReplaceAll(escaped, `"`, `\"`),
			strings.ReplaceAll(value, `'`, `'"'"'`),
			base64.StdEncoding.EncodeToString([]byte(values["username"]+":"+value)))
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // longest first, because one may contain another
	var pairs []string
	for _, secret := range secrets {
		if secret != "" {
			pairs = append(pairs, secret, hidden)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
