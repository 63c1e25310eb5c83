// SPDX-License-Identifier: Apache-2.0

// Package power switches a silent node off through its fence device, and then ends its heartbeats on the disks. The
// kernels then recover that node without waiting for the dead time.
//
// The rule: a node's heartbeat is ended only with recent proof that the node is off. The kernels release the locks
// of a node whose heartbeat has ended, and replay its journal. If it still ran, two nodes could hold the same lock.
//
// The package uses these terms:
//
//   - A fence device cuts the power of a machine. It can be a management controller or a hypervisor. Its agent is
//     the program that operates it.
//   - The dead time is how long the kernel waits for a heartbeat before it declares a node dead.
//   - A suspect is a node that looks dead before the dead time is over. A suspicion only allows switching it off.
//   - A proof records that a node was off at some time. It comes from the fence device, from an administrator, or
//     from watchdog fencing.
//   - A note is the record of a fence in the node's heartbeat block (volume.Fence). It says which node has ended
//     the heartbeat, and why.
//   - A drill is an administrator's fence of a running node. Only that shows that a device switches the right machine.
//
// The [Service] fences automatically: suspect.go decides, and automatic.go acts. A [Command] fences at an
// administrator's request, and a [Reset] for watchdog fencing. All three end the heartbeats through proof.go.
package power
