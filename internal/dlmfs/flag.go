// SPDX-License-Identifier: Apache-2.0

package dlmfs

import "strings"

// flagPrefix makes a flag look like a gate, so that every version of o2cb_ctl hides it.
const flagPrefix = longGatePrefix + "H"

// Flag returns the name of the helper lock that shows other nodes that a lock is held, and not only cached. See
// libo2dlm/internal/lockflag.
func Flag(lock string) string { return hashedName(flagPrefix, lock, MaxName) }

// IsFlag reports whether a lock is a [Flag].
func IsFlag(lock string) bool { return strings.HasPrefix(lock, flagPrefix) }

// The lock domains of this software's own services.
const (
	ClinitDomain = "clinit"
	PeersDomain  = "o2cb-peers"
)

// HasFlags reports whether the locks of a domain have flags. A stale flag makes a free lock look busy until it is
// swept. A failover must not depend on that sweep, so the domains of our own services have none.
func HasFlags(domain string) bool {
	return domain != ClinitDomain && domain != PeersDomain && !strings.HasPrefix(domain, noticePrefix)
}
