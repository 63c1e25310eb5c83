// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"context"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// State is the result of comparing another node's configuration with this node's.
type State string

// The states of a peer.
const (
	Same    State = "same"
	Differs State = "differs"
	Unknown State = "unknown"
)

// Peer is another node of the kernel's cluster, compared with this one.
type Peer struct {
	Name        string             `json:"name"`
	Number      int                `json:"number"`
	State       State              `json:"state"`
	Differences []peers.Difference `json:"differences"`      // what differs, as far as it is known
	Reason      string             `json:"reason,omitempty"` // why the state is unknown, or how it is known without a reply
	// TimedOut reports that the state is unknown only because the time was up.
	TimedOut bool `json:"-"`
}

// Report is the result of comparing the configurations of the nodes.
type Report struct {
	// Published says that the other nodes can read this one's configuration.
	Published bool `json:"published"`
	// Reason is why it is not published.
	Reason string `json:"reason,omitempty"`
	Peers  []Peer `json:"peers"` // all registered nodes but this one, by number
}

// Options control how the other nodes are queried.
type Options struct {
	// Path is the program to run as a child process, and Args holds its name and arguments. The
	// program must call [peers.Serve]. See the source of o2cb_ctl for an example.
	Path string
	Args []string
	// Patience is how long to wait for replies. Zero means DefaultPatience.
	Patience time.Duration
	// OnlyIfJoined keeps this node from joining the lock domain. A program that runs unattended should
	// set it, because nodes that share no heartbeat region would each form a domain of the same name.
	OnlyIfJoined bool
	// Blocks reads the heartbeat blocks of a region, in a process that may hang. It is used to find
	// out whether a disconnected node is alive. Without it this node may have to wait a minute for
	// such a node, and the cluster cannot go offline during that time.
	Blocks func(ctx context.Context, r cluster.Region) ([]volume.Slot, error)
}

// DefaultPatience is the default time to wait for the other nodes. They reply either within
// milliseconds, or not until a failed node is declared dead.
const DefaultPatience = 5 * time.Second
