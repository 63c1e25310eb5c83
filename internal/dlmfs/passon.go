// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"os"
	"strings"
)

// passOnPrefix makes a tag look like a gate, as queuePrefix does.
const passOnPrefix = longGatePrefix + "P"

// PassOnTag returns the name of a file that exists while this node has the lease with PassOn. The lease's
// value says so too, but only a process that takes the lease can read that. A tag is never opened, so it costs no message.
func PassOnTag(lease string) string { return hashedName(passOnPrefix, lease, MaxName) }

// TaggedLeases returns the leases in a domain's directory that have a [PassOnTag].
func TaggedLeases(domain string) (leases []string, err error) {
	files, err := os.ReadDir(domain)
	tags := map[string]bool{}
	for _, f := range files {
		if strings.HasPrefix(f.Name(), passOnPrefix) {
			tags[f.Name()] = true
		}
	}
	if len(tags) == 0 {
		return nil, err
	}
	for _, f := range files {
		if !IsGate(f.Name()) && tags[PassOnTag(f.Name())] {
			leases = append(leases, f.Name())
		}
	}
	return leases, err
}
