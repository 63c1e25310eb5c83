// SPDX-License-Identifier: Apache-2.0

// Package watchdog is watchdog fencing: it proves that a silent node has reset itself, so that the other nodes can
// recover it without a fence device, and without waiting for the kernel's dead time.
//
// The rule: a node is declared dead only after the time at which it has promised to reset itself, and only when all
// its disks refuse its writes.
//
// # Promises
//
// Four times a second, each node sends each other one a message. It confirms the last message from that node, and
// usually contains a promise:
//
//	"I reset myself when my timeout has passed since both the last message that you
//	have confirmed, and my last heartbeat on the disks."
//
// That time is the node's deadline. Each confirmation and each heartbeat postpones it, so only a node that loses both
// the network and its disks reaches it. The other node waits a little longer than the timeout, from when it has received
// that message and read that heartbeat. Those times are later, so the clocks need only similar speeds.
//
// A promise binds a node for as long as the other one may rely on it. It ends in three ways:
//
//   - The other node confirms a later message without a promise. That happens when only the disks stall.
//   - A heartbeat reaches the disks well after the last message. That happens when only the network fails.
//   - The other node says that it wants no promise.
//
// If the service hangs or is killed, softdog resets the node at its deadline. That is the kernel's software watchdog.
// There is one exception. The kernel restarts the timer when it closes the device of a killed process. So if the service
// first hangs and is then killed, the reset can be late by up to the timeout.
//
// A paused machine does not keep its promise, because its clock stands still. So a fence also removes the node's
// reservation keys from all its disks, and watchdog fencing needs storage fencing.
//
// # Files
//
// promise.go has the rule, and touches neither disk, network nor clock. loop.go applies it to this node's promises,
// and fence.go to those of the other nodes. service.go has the state that the goroutines share.
package watchdog
