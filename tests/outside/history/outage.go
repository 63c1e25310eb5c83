// SPDX-License-Identifier: Apache-2.0

package history

import (
	"slices"
	"time"
)

// Noticeable is the shortest time between two acknowledgements that counts as an outage.
const Noticeable = 5 * time.Second

// Client is one program that writes.
type Client struct {
	Name string
	Node string // only for Lock, which runs on each node
}

func (c Client) String() string {
	if c.Node != "" {
		return c.Name + " on " + c.Node
	}
	return c.Name
}

// Sent reports whether an event is from this client.
func (c Client) Sent(e Event) bool { return e.Subject == c.Name && (c.Node == "" || e.Node == c.Node) }

// Clients returns the clients whose waits are measured.
func (c *Case) Clients() []Client {
	var clients []Client
	for _, name := range Services {
		clients = append(clients, Client{Name: name})
	}
	clients = append(clients, Client{Name: NFSNames})
	for _, node := range c.Nodes {
		clients = append(clients, Client{Lock, node})
	}
	return slices.DeleteFunc(clients, func(client Client) bool { return slices.Contains(c.Without, client.Name) })
}

// Outage is a time in which a client got no acknowledgement.
type Outage struct {
	From, To time.Duration
	Open     bool // it lasted until the end of the case
}

// Outages returns the outages of a client, in order.
func (c *Case) Outages(client Client) []Outage { return c.gaps(client, Noticeable) }

// LongestWait returns the longest time between two acknowledgements of a client, on any node. It leaves out the
// time in which the client's own node rebooted.
func (c *Case) LongestWait(name string) time.Duration {
	var longest time.Duration
	for _, client := range c.Clients() {
		for _, o := range c.gaps(client, 0) {
			ownReboot := func(e Event) bool { return e.Kind == Reset && e.Node == client.Node && o.From <= e.At && e.At <= o.To }
			if client.Name == name && o.To-o.From > longest && !slices.ContainsFunc(c.Events, ownReboot) {
				longest = o.To - o.From
			}
		}
	}
	return longest
}

func (c *Case) gaps(client Client, shortest time.Duration) []Outage {
	var outages []Outage
	last := c.Begin
	for e := range c.Of(Ack) {
		if !client.Sent(e) {
			continue
		}
		if e.At-last >= shortest {
			outages = append(outages, Outage{From: last, To: e.At})
		}
		last = e.At
	}
	if c.End-last >= shortest {
		outages = append(outages, Outage{From: last, To: c.End, Open: true})
	}
	return outages
}

// stalled is the shortest time between two acknowledgements that a measurement counts as a wait. It is
// above the pauses that the clients make themselves.
const stalled = 3 * time.Second

// Recovery returns how long after the fault a client got answers again, or 0 if it has never waited. It
// reports false if the client still waited at the end.
func (c *Case) Recovery(client Client) (time.Duration, bool) {
	last := c.Begin
	for e := range c.Of(Ack) {
		switch {
		case !client.Sent(e):
			continue
		case last > c.Repaired:
			return 0, true
		case e.At > c.Struck && e.At-last >= stalled:
			return e.At - c.Struck, true
		}
		last = e.At
	}
	return 0, last > c.Repaired
}
