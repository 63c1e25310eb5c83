// SPDX-License-Identifier: Apache-2.0

package history

import (
	"slices"
	"time"
)

// OldName is the suffix that a file of NFSNames has before it is renamed.
const OldName = ".tmp"

// renameWindow is the "about 2 s" for which docs/hanfs.md says that a rename can be lost.
const renameWindow = 3 * time.Second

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
			continue
		}
		kept, lost := k.Split(client)
		rule := "writes"
		if client == NFSNames && !slices.ContainsFunc(lost, func(write string) bool { return !k.isRecentRename(write) }) {
			rule = "rename"
		}
		if len(lost) > 0 {
			k.report(rule, client, "%d of %d acknowledged writes are lost, from %s to %s", len(lost), len(lost)+len(kept), lost[0], lost[len(lost)-1])
		}
	}
}

// isRecentRename reports whether a file is intact under its old name, and was renamed just before the server failed.
func (c *Case) isRecentRename(write string) bool {
	for e := range c.Of(Ack) {
		if e.Subject == NFSNames && e.Text == write {
			followed := func(o Outage) bool { return o.To > c.Struck && e.At <= o.From && o.From-e.At <= renameWindow }
			return slices.Contains(c.Stored[NFSNames], write+OldName) && slices.ContainsFunc(c.Outages(Client{Name: NFSNames}), followed)
		}
	}
	return false
}
