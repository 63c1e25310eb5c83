// SPDX-License-Identifier: Apache-2.0

// Package libo2cb turns /etc/ocfs2/cluster.conf into a running O2CB cluster, and
// reports its state:
//
//	m := libo2cb.New(libo2cb.Options{})
//	report, err := m.Online(ctx, "")
//	status, err := m.Status(ctx)
//	report, err = m.Offline(ctx, "")
//
// Every call compares first and changes only what differs, so a second call changes nothing. The
// exception is [Manager.StartHeartbeat], which adds a reference each time. A
// change that fails is rolled back. Only one change runs at a time, even across processes.
//
// Do not use this package
//   - to take locks: use package libo2dlm, which does not need this one;
//   - with the cluster stacks pcmk and cman: corosync manages their members;
//   - to learn that a node has lost the cluster: the kernel resets such a node.
//
// # Child processes
//
// A Manager runs your program again to start a heartbeat, and to read disks that may hang. The child
// never reaches main, but the init functions of other packages can run in it. They must neither block
// nor exit there. Do not send SIGKILL to the child "o2cb_ctl start-regions", for example through its cgroup.
// A set-user-ID program starts heartbeats in its own process, and must not be killed meanwhile.
//
// A Manager does not start the service o2cb-fence, which resets a node that was declared dead. After
// [Manager.Online], run "o2cb_ctl fence --start".
//
// # Packages for programs
//
// A release keeps the API of these packages. Most programs need only this one, conf and cluster.
//
// Configuration and validation, which need no running cluster (conf and cluster also compile for
// macOS, but only Linux can edit a file):
//   - cluster: the model of a cluster, and the rules that make one valid
//   - conf: parse, check, print, edit and save cluster.conf
//   - definition: the same cluster as TOML or JSON
//   - settings: the settings file of the init script, parsed and never run
//   - kernelfault: known faults of Linux kernels, and which ones the running kernel has
//
// The running cluster:
//   - stack: kernel modules and pseudo file systems
//   - configfs: the kernel's cluster, read and changed by typed operations
//   - plan: the steps from one model to another, each with its undo, and their journal
//   - usage: the volumes, lock domains and processes that use the cluster
//
// Nodes and disks:
//   - volume: OCFS2 volumes on block devices
//   - heartbeat: heartbeat regions and their shared reference counts
//   - fence: keeps a node that was declared dead from writing again
//   - doctor: common causes of trouble, each with its fix
//   - metrics: the state of a node in the text format of Prometheus
//
// # Parts of the product
//
// These packages exist for o2cb_ctl and the services, and may change in any release:
//   - operation: runs changes of the kernel's cluster one at a time, and rolls back those that fail
//   - evict: stops the processes that use the cluster, and unmounts its volumes
//   - admission: whether this node may start a heartbeat on a device
//   - beat: reads heartbeats: which nodes are alive, and how late they are
//   - fencefile: copies the files that describe the fence devices
//   - stall: reports when volumes and locks may block because of the cluster
//   - reset: resets this machine, and saves the reason
//   - peers: records that the nodes exchange through the lock manager
//   - compare: differences between the configurations of the nodes
//
// # Terms
//
// The stack is the kernel's O2CB modules with their pseudo file systems. The kernel's cluster is the one that is
// registered in configfs, and the local node is this machine's node in it. A region is the heartbeat area of one
// volume, and is named by the volume's UUID. In local mode each mounted volume runs its own region. In global mode the
// configuration lists the regions, and they run while the cluster is online. The dead time is how long a node may miss
// its heartbeats before the others declare it dead. A lock domain is a named set of cluster-wide locks, and is idle if
// no process has it open. A finding is an error or a warning about a file.
//
// In the code, have is the kernel's current cluster and want is the desired one. For both, nil means no cluster.
package libo2cb
