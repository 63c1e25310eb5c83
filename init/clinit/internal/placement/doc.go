// SPDX-License-Identifier: Apache-2.0

// Package placement runs each cluster group on one node. Its rule is that a node starts a cluster group only while it
// holds the group's lease, and releases the lease only after the group has stopped there.
//
// Each daemon has one Placement. In each pass (Reconcile) it collects the facts about every group, lets decide.Decide
// choose an action, and passes that action to the engine or to the member. The nodes do not negotiate. Each decides
// for itself from what the others have published, which may be a poll or two old. Delays and preferences only
// influence which node asks first for a lease. The kernel's lock manager grants it to one of them.
//
// # Words
//
// The parts of the daemon:
//
//   - The engine runs the groups on this machine.
//   - The member is this node's connection to the cluster. It reads the cluster once in each poll, normally every
//     second. Its snapshot of the cluster is the view.
//   - A report is what a daemon publishes about itself for the other nodes.
//   - A survey is the engine's search of this machine for the units, addresses and processes of its groups.
//
// Groups:
//
//   - A cluster group runs on one node at a time. A local group runs on each node for itself.
//   - A lease is the right to run a cluster group. The node that holds it is the group's owner, or holder. A group
//     without an owner is free. To resign is to release a lease.
//   - The table is the file cltab. It defines the groups, their settings, and the lines (commands) that each group
//     runs.
//   - The level of a group selects the lines of the table that run. The desired level of a cluster group is shared by
//     all nodes. The target is the node to which a group was told to move.
//   - A frozen group is one that an administrator has told clinit not to start, stop or move.
//   - A colocated group runs on the node of its primary (the setting with). A follower starts after its dependency,
//     and stops before it (the setting after).
//   - A guest is a libvirt virtual machine that runs as a cluster group.
//   - A stray is a unit or an address of a cluster group that is active on a node where the group does not run.
//
// Nodes:
//
//   - A node is present if its daemon is in the cluster, and missing otherwise.
//   - A drained node is one that an administrator has told to run no cluster group.
//   - A standby is a node that could take a group over now.
//   - An obstacle is why a node is no standby. A refusal is why a node would not start a group even if it were told to.
//   - A fault is a volume or a network link that a group needs and that does not work.
//   - A failback moves a group back to a preferred node that has rejoined.
//   - The lock domain is split if some nodes do not see the locks of the others. A lease then excludes only a part of
//     the nodes.
//
// # Files
//
//   - One pass: reconcile.go, facts.go, ownership.go, repair.go and publish.go.
//   - Which node asks first for a free group: form.go, coldstart.go and spread.go.
//   - Whether a node could run a group: standby.go, obstacle.go, faults.go, mounts.go and localdown.go.
//   - Commands: planned.go, move.go, refusal.go, localdata.go, restart.go, freeze.go and shutdown.go.
//   - Relations between groups: order.go, blocked.go and colocation.go.
//   - Guests: guest.go and migration.go.
//   - What callers can ask: status.go, nodes.go and explain.go.
package placement
