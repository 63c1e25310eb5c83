// SPDX-License-Identifier: Apache-2.0

package history

import "slices"

// Ledgers are the clients whose writes are read back.
var Ledgers = []string{DB, Web, NFS, NFSNames, Lock}

// Promised returns the writes of a client that were acknowledged before the end of the case.
func (c *Case) Promised(client string) []string {
	promised := slices.Clone(c.Earlier[client])
	for e := range c.Of(Ack) {
		if e.Subject == client {
			promised = append(promised, e.Text)
		}
	}
	return promised
}

// Split divides the acknowledged writes of a client into those that were read back and the others.
func (c *Case) Split(client string) (kept, lost []string) {
	stored := make(map[string]bool)
	for _, write := range c.Stored[client] {
		stored[write] = true
	}
	for _, write := range c.Promised(client) {
		if stored[write] {
			kept = append(kept, write)
		} else {
			lost = append(lost, write)
		}
	}
	return kept, lost
}

func (k *checker) writes() {
	for _, client := range Ledgers {
		if reason, failed := k.Unread[client]; failed {
			k.report("read", client, "its writes cannot be read back: %s", reason)
		} else if kept, lost := k.Split(client); len(lost) > 0 {
			k.report("writes", client, "%d of %d acknowledged writes are lost, from %s to %s", len(lost), len(lost)+len(kept), lost[0], lost[len(lost)-1])
		}
	}
}
