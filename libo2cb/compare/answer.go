// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// compare fills in what is known of a peer.
func (q *Inquiry) compare(p *Peer, reply peers.Reply) {
	block, answered := reply.Records[p.Number]
	switch {
	case reply.Absent[p.Number]:
		p.Reason = "not compared yet; o2cb_ctl status on " + p.Name + " publishes its configuration"
	case reply.Errors[p.Number] != nil:
		p.Reason = reply.Errors[p.Number].Error()
	case !answered:
		p.TimedOut = true
		p.Reason = fmt.Sprintf("no answer within %s: a node has died, perhaps this one, and is not yet declared dead", q.Patience)
	default:
		q.compareRecord(p, block, reply.Fencing[p.Number])
	}
}

func (q *Inquiry) compareRecord(p *Peer, block, fencing []byte) {
	theirs, err := peers.Decode(block)
	switch {
	case errors.Is(err, peers.ErrEmpty):
		p.Reason = "its record was lost with a node that died; o2cb_ctl status on it publishes it again"
	case err != nil:
		p.Reason = err.Error()
	case theirs.Node != p.Number:
		p.Reason = fmt.Sprintf("the record belongs to node %d", theirs.Node)
	default:
		p.State = Same
		p.Differences = append(p.Differences, peers.Compare(q.own, theirs)...)
		if p.Differences = append(p.Differences, q.compareFencing(p.Number, fencing)...); len(p.Differences) > 0 {
			p.State = Differs
		}
	}
}

// whyNotPublished adds to an errno what it means here.
func whyNotPublished(err error) error {
	switch {
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("the kernel refused to let this node join: it has no heartbeat, or the other nodes have a different configuration: %w", err)
	case errors.Is(err, peers.ErrNoAnswer):
		return fmt.Errorf("%w: a node has died, perhaps, and is not yet declared dead", err)
	case errors.Is(err, unix.ENOTCONN):
		return fmt.Errorf("a node that is alive cannot be reached over the cluster's network: %w", err)
	}
	return err
}
