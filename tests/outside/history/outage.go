// SPDX-License-Identifier: Apache-2.0

package history

import "time"

// noticeable is the shortest time between two acknowledgements that counts as an outage.
const noticeable = 5 * time.Second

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
func Clients(nodes []string) []Client {
	var clients []Client
	for _, name := range Services {
		clients = append(clients, Client{Name: name})
	}
	clients = append(clients, Client{Name: NFSNames})
	for _, node := range nodes {
		clients = append(clients, Client{Lock, node})
	}
	return clients
}

// Outage is a time in which a client got no acknowledgement.
type Outage struct {
	From, To time.Duration
	Open     bool // it lasted until the end of the case
}

// Outages returns the outages of a client, in order.
func (c *Case) Outages(client Client) []Outage {
	var outages []Outage
	last := c.Begin
	for e := range c.Of(Ack) {
		if !client.Sent(e) {
			continue
		}
		if e.At-last >= noticeable {
			outages = append(outages, Outage{From: last, To: e.At})
		}
		last = e.At
	}
	if c.End-last >= noticeable {
		outages = append(outages, Outage{From: last, To: c.End, Open: true})
	}
	return outages
}
