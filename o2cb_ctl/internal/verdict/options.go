// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"cmp"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// Options select the machine, and how much is checked.
type Options struct {
	System libo2cb.Options
	Peers  bool // compare the configuration with the other nodes
	// Recheck repeats the last comparison if it has found a difference, which may have been repaired on another node.
	Recheck bool
	// Unattended restricts Peers for a background caller. No node is asked while a heartbeat is overdue, because the
	// call would hang and keep this node from going offline. The lock domain is joined only if all nodes are connected.
	Unattended bool
	// Details lists the lock domains, and watches the disks even if the verdict does not need it.
	Details bool
	// Public omits what only root may see, such as the output of a failed command, because the verdict leaves the machine.
	Public bool
	// Disks reads the disks. If it is nil, each call starts and ends its own child processes.
	Disks *child.Disks
}

// Shared returns options with which all steps of a command share one child process for each disk, and read the
// attributes of each node once. It keeps what o shares already. The caller must call done after the last step.
func (o Options) Shared() (_ Options, done func()) {
	o.System.NodeCache = cmp.Or(o.System.NodeCache, new(configfs.NodeCache))
	if o.Disks != nil {
		return o, func() {}
	}
	o.Disks = child.NewDisks(o.root())
	return o, o.Disks.Close
}

func (o Options) root() string { return cmp.Or(o.System.Root, "/") }
