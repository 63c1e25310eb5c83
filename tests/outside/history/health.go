// SPDX-License-Identifier: Apache-2.0

package history

import (
	"slices"
	"time"
)

// The commands that say "healthy".
const (
	Status = "status"
	Clstat = "clstat"
)

const (
	// lasting is the age from which an outage must show: three checks of clinit, with their timeouts.
	lasting = 45 * time.Second
	// reconnect is how long a client may need to notice that its service is back.
	reconnect = 10 * time.Second
	// nfsReconnect is the same for NFS. Linux tries to connect once in each lease, which hanfs sets to 20 s.
	nfsReconnect = 20 * time.Second
	// stale is the age from which a node's last report says nothing about the end of the case.
	stale = 30 * time.Second
)

func (c Client) reconnect() time.Duration {
	if c.Name == NFS || c.Name == NFSNames {
		return nfsReconnect
	}
	return reconnect
}

// health compares the verdict of status with all clients. A counter says something only about its own node, and
// nothing about clstat, which covers only the groups.
func (k *checker) health() {
	for _, client := range k.Clients() {
		if k.Allowed.Clean && slices.Contains(k.Allowed.Nodes, client.Node) {
			continue // the test has stopped this counter
		}
		for _, o := range k.Outages(client) {
			for e := range k.Of(Says) {
				since := max(o.From, k.booted(e.Node, e.At)) // a node needs time to notice, too
				during := e.At-e.Took >= since+lasting && e.At <= o.To-client.reconnect()
				if e.Healthy && during && (client.Name != Lock || e.Subject == Status && client.Node == e.Node) {
					k.report("health", e.Subject, "it said healthy on %s when %s had had no answer for %.0f s", e.Node, client, (e.At - o.From).Seconds())
				}
			}
		}
	}
	for _, node := range k.Nodes {
		for _, command := range k.Running(Status, Clstat) {
			if last, found := LastSaid(k.Events, node, command, k.Repaired); !found || k.End-last.At > stale {
				k.report("recovery", command, "it does not answer on %s at the end", node)
			} else if !last.Healthy {
				k.report("recovery", command, "at the end it says on %s: %s", node, last.Text)
			}
		}
	}
}

// LastSaid returns the last answer of a command that was started on a node after a time.
func LastSaid(events []Event, node, command string, after time.Duration) (Event, bool) {
	for i := len(events) - 1; i >= 0 && events[i].At >= after; i-- {
		if e := events[i]; e.Kind == Says && e.Node == node && e.Subject == command {
			return e, e.At-e.Took >= after
		}
	}
	return Event{}, false
}
