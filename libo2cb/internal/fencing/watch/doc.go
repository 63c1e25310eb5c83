// SPDX-License-Identifier: Apache-2.0

// Package watch reads the heartbeats on a machine's volumes and pings the other nodes. All parts of fencing decide
// from its [View], which a [Watcher] keeps up to date.
//
// The rule: another node counts as silent only for the time in which this node could have noticed it. So the view also
// records this node's own heartbeats, its readings and its pings. Without those, a stalled disk or a pause of this
// node would make all the others look dead.
//
// The package uses these terms:
//
//   - A region is the heartbeat area of one volume. It has one block for each node.
//   - A generation is a number that identifies one heartbeat, from its start to its end. It is 0 in the block
//     of a heartbeat that has ended.
//   - The threshold is how many heartbeats a node must miss before the kernel declares it dead. The dead time is the
//     same limit as a duration. A heartbeat has expired when it has been silent for that long. The kernel counts in
//     each region separately, and declares the node dead when no region has a live heartbeat of it.
//   - A note is the record that a fence leaves in the block of the fenced node.
//   - A [Tally] is a saved measurement of a silence, which other processes can continue.
package watch
