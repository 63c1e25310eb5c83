// SPDX-License-Identifier: Apache-2.0

// Package reexec runs this program again for a job that can hang in the kernel, or that must
// outlive this process. A process that hangs in the kernel cannot be killed, so such work belongs
// in a separate process that can be abandoned.
//
// A job talks to its parent in one of three ways:
//
//   - [Serve] and [Ask]: one answer.
//   - [Stream]: a series of answers.
//   - [Conn]: messages in both directions, with open files.
//
// Each job is registered next to its code. The sections below list all jobs, by the reason why they need a process.
// An item begins with the name that ps(1) shows, and the package that registers the job. TestJobsAreListed in
// tests/tree compares the items with the code.
//
// The binary also runs ordinary verbs as children, such as o2cb-fence without systemd, and "offline --force" in a
// shutdown.
//
// # A disk may hang
//
// The parent must still be able to answer and to exit. So it usually kills the job, and does not wait for it. A
// killed process that waits in the kernel stays until its call returns.
//
//   - o2cb_ctl survey-volumes (o2cb_ctl/internal/child) reads the named disks, or all. Started by a mount,
//     "volume" and "heartbeat".
//   - o2cb_ctl find-volumes (libo2cb/operation) finds volumes by UUID. Started by a Manager, "check" and the init
//     script.
//   - o2cb_ctl find-copies (o2cb_ctl/internal/child) reads the disks for o2cb_ctl/internal/copies, which tells a
//     copy from a second path. Started by a mount by UUID or label, and by "status".
//   - o2cb_ctl read-volume (o2cb_ctl/internal/child) reads one superblock. Started by a late mount.
//   - o2cb_ctl read-users (o2cb_ctl/internal/child) reads the slot map and the shutdown notes. Started by a late
//     mount.
//   - o2cb_ctl write-shutdown-note (o2cb_ctl/internal/child) writes this node's note. Started by a shutdown.
//   - o2cb_ctl add-barrier (o2cb_ctl/internal/child) remounts one volume with "barrier=1". Started by the
//     installation.
//   - o2cb_ctl check-heartbeat (o2cb_ctl/internal/child) makes the checks before the start of a heartbeat. Started
//     by a mount, "heartbeat check" and "doctor".
//   - o2cb_ctl read-blocks (libo2cb/beat) reads the heartbeats or the usage of a disk for each request. A command
//     starts one for each disk, and a daemon polls all disks through one. Started by "status", "doctor", "metrics",
//     "why", a late mount, o2hbmonitor, clinit and "hanfs monitor".
//   - o2cb_ctl watch-volumes (libo2cb/heartbeat) lets the dead time pass on the other volumes. Started by a mount
//     that waits.
//   - o2cb_ctl confirm-fence (libo2cb/fence) waits until no dead node can write. Started by fence.Confirm.
//   - o2cb_ctl compare-regions (libo2cb/internal/overlap) finds which regions other nodes share. Started by the
//     stop of a heartbeat.
//   - clinit-standby (init/clinit/internal/standby) checks whether this node could run each group, audits the
//     running ones, and creates the shared stamps of their timers. Started by clinit.
//   - hanfs-probe (init/hanfs) finds the volume of a directory. Started by "hanfs monitor".
//   - hanfs-commit (init/hanfs/internal/commit) holds the server's replies, and never touches a volume. Started by
//     "hanfs start" and "hanfs monitor".
//   - hanfs-sync (init/hanfs/internal/commit) syncs the volumes. Started by hanfs-commit.
//   - o2cb-guest survey (o2cb_ctl/internal/guesthook) reads the guests' locks on the volumes. Started by the
//     commands that list guests.
//
// # The lock manager may hang
//
// It hangs while a node is dead and not yet declared dead. Such a job exits by itself, or the parent ends it after
// the answer.
//
//   - libo2dlm-agent (libo2dlm) makes the calls that block, and releases the leases after a crash of the program.
//     Started by a program that uses leases.
//   - o2cb_ctl wait-for-lock (o2cb_ctl/internal/cmd/lock) waits for the lock, and passes its files to the parent.
//     Started by "lock".
//   - o2cb_ctl ask-peers (o2cb_ctl/internal/child) publishes and reads the nodes' records. Started by "status", and
//     each change of the cluster.
//   - o2cb-sweep (o2cb_ctl/internal/cmd/fence) removes stale flags and passes on abandoned leases, outside the
//     unit's cgroup. Started by o2cb-fence.
//   - o2cb-superblock (libo2cb/internal/superblock) demotes the lock of a superblock. Started by o2cb-fence.
//
// # The job must outlive its parent
//
// Such a job exits by itself, or its supervisor ends it.
//
//   - o2cb_ctl start-regions (libo2cb/operation) starts regions. A kill would leave one half started. Started by a
//     Manager, as in a mount, "online" or "heartbeat start".
//   - o2cb_ctl start-ahead (o2cb_ctl/internal/cmd/mount) runs the heartbeats of the later lines of fstab until they are
//     mounted. Started by the first mount of "mount -a".
//   - o2cb_ctl init-change (o2cb_ctl/internal/provision/machine) changes the machine. A killed mkfs or mount could
//     not be completed later. Started by "init", "node" and "converge".
//   - o2cb-kept (libo2cb) retries the stop of a heartbeat that locks still need. Started by an unmount, a failed
//     start, or clinit.
//   - o2cb-join-wait (libo2cb/internal/joinwait) makes programs wait while another node uses only other volumes.
//     Started by a start or stop of a heartbeat, and by o2cb-fence after a kill.
//   - clnbd-server (init/clnbd/internal/serve) serves a disk, also while the supervisor restarts. Started by clnbd.
//   - o2cb-guest keeper (o2cb_ctl/internal/guesthook) holds a guest's locks until QEMU has exited. Started by the
//     libvirt hook.
//   - o2cb-guest standby (o2cb_ctl/internal/guesthook) keeps the same locks, and replaces the keeper if that is
//     killed. Started by the keeper.
//
// # Notifications must not disturb fencing
//
// Such a job exits by itself, or is killed at its timeout.
//
//   - o2cb_ctl notify-round (o2cb_ctl/internal/notify) takes the verdict, and sends the messages that are due.
//     Started by o2cb-fence.
//   - o2cb_ctl publish-settings (o2cb_ctl/internal/notify) publishes changed settings to the other nodes. Started
//     by o2cb-fence.
//   - o2cb_ctl last-message (o2cb_ctl/internal/notify) tells a removed recipient that no more messages follow.
//     Started by o2cb-fence.
//   - o2cb_ctl deliver-message (o2cb_ctl/internal/notify) sends one message outside the restrictions of
//     o2cb-fence's unit. Started by systemd-run.
//
// # The job is a line of cltab
//
// clinit starts, watches and stops it like a user's command.
//
//   - clinit-line (init/clinit/internal/process) runs a command in the line's cgroup, and records its exit status
//     for the next daemon. Started by clinit.
//   - clinit-address (init/clinit/address) adds, announces or removes an address. Started by clinit.
//   - clinit-ocf (init/clinit/internal/ocf) runs a resource agent. Started by clinit.
//   - clinit-guest (init/clinit/internal/guest) starts, checks, migrates or stops a guest. Started by clinit.
//   - clinit-volumes (init/clinit/internal/standby) tests that the volumes of fstab are mounted. Started by clinit.
//
// # The job measures
//
// Such a job exits by itself.
//
//   - clinit-load (init/clinit/internal/engine) exits at once. clinit times its start to detect an overload.
//     Started by clinit.
//   - o2cb_ctl bench-lock-peer (o2cb_ctl/internal/cmd/lock) competes for a lock. Started by "lock-bench".
package reexec
