// SPDX-License-Identifier: Apache-2.0

// Package admission decides whether this node may start a heartbeat on a device. A heartbeat
// writes to the shared disk every two seconds, and the mount that follows replays the journals
// of nodes that it takes for dead. On a disk that another cluster or program uses, or if
// another machine has the same node number, either one destroys a file system.
//
// [Look] compares the device with the other devices of this machine. [Watch] reads which nodes
// write to it, and [Confirm] reads that again after the start. All three only read.
//
// To learn which nodes are alive, use package beat.
package admission
