// SPDX-License-Identifier: Apache-2.0

// Package fence keeps a node that the cluster has declared dead from writing again. The kernel relies on
// such a node to reset itself, and a virtual machine that was paused does not.
//
// [Serve] is the service o2cb-fence. It does three things:
//
//   - It resets this node when another one has fenced it or replayed its journal. That limits the damage to a moment.
//   - With O2CB_STORAGE_FENCING, it removes a silent node's key from the shared disks, shortly before the
//     kernel declares that node dead. The disks then refuse its writes, so there is no damage.
//   - If a silent node has a fence device, it switches that node off, and ends its heartbeat on the disks.
//     The kernels then recover it without waiting for the dead time. [PowerOff], [ConfirmOff], [PowerOn]
//     and [Test] do that on an administrator's command.
//
// It also keeps the other nodes' journals out of the page cache, so that a replay reads them from the disk.
//
// The start of a heartbeat and mount.ocfs2 register this node's key. A program that calls mount(2) itself
// calls [Join] and [Confirm] first, and needs the service too. [Status] returns what the service reports.
// [Inspect], [AddKey], [RemoveKey], [Reserve] and [Clear] are an administrator's commands.
//
// All functions but Status need root. They can block for as long as a disk does not answer, except for
// Status and Confirm.
package fence
