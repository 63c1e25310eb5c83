// SPDX-License-Identifier: Apache-2.0

package dlmfs

// This file has the record that keeps programs from joining a domain alone while another node may be in it. A process of
// root reads the disks and writes the record (libo2cb/internal/joinwait). Any user can read it.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
)

// JoinWaitFile is the record. Programs may join while it is missing or empty. Otherwise it has a list of [Unshared] as
// JSON. Any other content means that the check has no result yet, so a partly written record holds joins back too.
const JoinWaitFile = "run/o2cb/join-wait"

// JoinWaitPause is the time between two readings of the record.
const JoinWaitPause = 50 * time.Millisecond

// checkTime is longer than the check takes until its first result.
const checkTime = 20 * time.Second

// Unshared is a node that shares no running heartbeat with this one, and uses another of its volumes.
type Unshared struct {
	Node   string `json:"node"`
	Volume string `json:"volume"` // the mount point, or the line in the list of heartbeats
	Fix    string `json:"fix"`    // the command that starts this node's heartbeat there
	// Stopped is true if the node writes no heartbeats now. It has never used a volume that runs here, so it might not wait
	// for this node when it returns.
	Stopped bool `json:"stopped,omitzero"`
}

// String says why programs wait for the node.
func (u Unshared) String() string {
	if u.Stopped {
		return fmt.Sprintf("%s may return on %s, and has never used a volume on which this node runs a heartbeat", u.Node, u.Volume)
	}
	return fmt.Sprintf("%s writes heartbeats to %s, and shares no running heartbeat with this node", u.Node, u.Volume)
}

// ErrMustWait is wrapped by the errors of [MayJoin].
var ErrMustWait = errors.New("another node may be in the lock domain")

var errUndecided = fmt.Errorf("%w: this node is still checking which volumes the other nodes use; if that lasts, type: o2cb_ctl fence --start",
	ErrMustWait)

// JoinWait reads the record of the machine at root. nodes is empty while the check has no result.
func JoinWait(root string) (mustWait bool, nodes []Unshared) {
	text, err := os.ReadFile(rootpath.JoinNoFollow(root, JoinWaitFile))
	if err != nil || len(text) == 0 {
		return false, nil
	}
	if json.Unmarshal(text, &nodes) != nil {
		return true, nil
	}
	return true, nodes
}

// MayJoin returns an error while the machine at root must not join a further domain.
func MayJoin(root string) error {
	mustWait, nodes := JoinWait(root)
	if !mustWait {
		return nil
	}
	if len(nodes) == 0 {
		return errUndecided
	}
	var reasons []string
	for _, n := range nodes {
		reasons = append(reasons, fmt.Sprintf("%s; type: %s", n, n.Fix))
	}
	return fmt.Errorf("%w: %s", ErrMustWait, strings.Join(reasons, "; "))
}

// CheckJoin is for a caller that prefers an error to a long wait. It is like [MayJoin], but waits for the result of a
// running check. It returns nil if this node has joined the domain, which is given as the path of its directory.
func CheckJoin(ctx context.Context, root, domain string) error {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	for {
		err := MayJoin(root)
		if err == nil || isJoined(ctx, domain) {
			return nil
		}
		if err != errUndecided || patience.Sleep(ctx, JoinWaitPause) != nil {
			return err
		}
	}
}

// isJoined reports whether a domain's directory exists. The lookup blocks while another process joins or leaves a domain.
func isJoined(ctx context.Context, domain string) bool {
	_, err := patience.AbandonOnCancel(ctx, func() (os.FileInfo, error) { return os.Lstat(domain) })
	return err == nil
}
