// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"slices"
	"strings"
)

// passOnPrefix makes a tag look like a gate, so that every version of o2cb_ctl hides it.
const passOnPrefix = longGatePrefix + "P"

// PassOnTag returns the name of a file that exists while this node holds the lease with libo2dlm's option PassOn.
// The lease's value records that option too, but only a process that takes the lease can read the value. A tag is
// never opened, so it causes no message to other nodes.
func PassOnTag(lease string) string { return hashedName(passOnPrefix, lease, MaxName) }

// IsPassOnTag reports whether a file is a [PassOnTag].
func IsPassOnTag(name string) bool { return strings.HasPrefix(name, passOnPrefix) }

// TaggedLeases returns the leases in a domain's directory that have a [PassOnTag].
func TaggedLeases(domain string) (leases []string, err error) {
	names, err := allNames(domain)
	tags := map[string]bool{}
	for _, name := range names {
		if IsPassOnTag(name) {
			tags[name] = true
		}
	}
	if len(tags) == 0 {
		return nil, err
	}
	for _, name := range names {
		if !IsGate(name) && tags[PassOnTag(name)] {
			leases = append(leases, name)
		}
	}
	slices.Sort(leases)
	return leases, err
}
