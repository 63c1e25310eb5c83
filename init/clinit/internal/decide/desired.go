// SPDX-License-Identifier: Apache-2.0

package decide

// DesiredState is the result of the commands for a group: its level, and whether it is frozen. The nodes share one
// value in the lock manager, and each has Copies on its disk.
type DesiredState struct {
	Serial uint64 // the higher serial is the newer state; 0: there is none
	Level  string
	Frozen bool `json:",omitempty"` // no node starts, stops or moves the group
	Second byte `json:"-"`          // the number plus 1 of a second node that has stored it; 0: none yet
}

// Copies are the desired states of one group on a node's disk. The JSON names must not change.
type Copies struct {
	Replicated DesiredState `json:"Known"` // the last one that another node has stored too
	Pending    DesiredState `json:"Mine"`  // set on this node, and not known to be stored on another

	Applied bool `json:",omitempty"` // this node has acted on Pending, so the administrator has seen its effect
}

// Merge reconciles the shared desired state with the copies on a node's disk. It returns the state to share, and the
// copies to store. The shared state is zero after the last node that had it has left.
//
// A replicated state is never replaced by an older one. A pending state applies until it meets a newer one. But if
// its node died before acting on it, no administrator has seen its effect, and it yields to any state from another
// node.
//
// node is the number of this node. Its serials end with that number; see serialStep.
func Merge(shared DesiredState, copies Copies, node byte) (DesiredState, Copies) {
	setHere := shared.Serial == copies.Pending.Serial || shared.Serial%serialStep == uint64(node)
	switch pending := copies.Pending; {
	case shared.Second == 0 && setHere && shared.Serial > copies.Replicated.Serial:
		// This node has set the shared state, and no other node has stored it yet. It stays pending.
		copies.Pending, copies.Applied = shared, true // the disk may have been full when the state was set
		return shared, copies
	case pending.Serial == 0:
		// Nothing is pending.
	case pending.Serial > max(shared.Serial, copies.Replicated.Serial) && (copies.Applied || shared.Serial == 0):
		// The pending state is the newest. It has either taken effect, or has no competitor. Share it again.
		pending.Second = 0
		return pending, copies
	default:
		// The pending state is now replicated, or yields to a state from another node. Drop it.
		copies.Pending, copies.Applied = DesiredState{}, false
	}
	// The lock manager has lost the state, or has an older one. Restore it from this node's disk.
	if shared.Serial < copies.Replicated.Serial {
		shared = copies.Replicated
		shared.Second = node + 1
		return shared, copies
	}
	// Store the shared state. If no second node had it, this node is now the second.
	if shared.Serial != 0 {
		if shared.Second == 0 {
			shared.Second = node + 1
		}
		copies.Replicated = shared
		copies.Replicated.Second = 0
	}
	return shared, copies
}

// serialStep leaves the low byte of each serial for the number of a node, so that two partitioned nodes never produce
// the same serial.
const serialStep = 1 << 8

// digests is the number of different digests. It is a prime, so steps of serialStep reach each of them.
const digests = 251

// Digest reduces the serial to a number below 251, with which the owner of a group acknowledges a command. Next gives
// each state another digest than the 250 states before it.
func (s DesiredState) Digest() byte { return byte(s.Serial % digests) }

// Next applies change to the current desired state. It returns the state to share, and the copies to store. micros is
// the wall clock, which orders the commands of nodes that have not been in contact. It is 0 for a state that no
// command has set, such as the level at boot, which is then older than any command.
func Next(
	shared DesiredState, copies Copies, node byte, micros uint64, change func(*DesiredState),
) (DesiredState, Copies) {
	// A shared state that two nodes have stored counts as replicated.
	if shared.Second != 0 {
		copies.Replicated = shared
		copies.Replicated.Second = 0
	}
	next := shared
	// If the lock manager has no state, the change applies to the one on this node's disk.
	if next.Serial == 0 {
		next, _ = Merge(shared, copies, node)
	}
	// The new serial is above every known one, and has this node's number in its low byte.
	last := max(shared.Serial, copies.Replicated.Serial, copies.Pending.Serial, micros)
	digest := byte((next.Serial + serialStep) % digests)
	next.Serial = (last/serialStep+1)*serialStep + uint64(node)
	// The digests follow a cycle. With arbitrary ones, the acknowledgement of an earlier command could pass for that of
	// this one: a wait would answer from an old status, and a hung owner would seem to confirm a freeze. The search
	// advances the serial by at most 65 ms.
	for next.Digest() != digest {
		next.Serial += serialStep
	}
	next.Second = 0
	change(&next)
	copies.Pending, copies.Applied = next, false
	return next, copies
}
