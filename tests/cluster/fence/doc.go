// SPDX-License-Identifier: Apache-2.0

// Package fence tests that a node which the cluster has declared dead cannot write again, and that a healthy
// node is not fenced.
//
// The tests of storage fencing have two nodes, and a third machine with the kernel's iSCSI target (LIO).
// The nodes run the real open-iscsi, multipathd and LVM. sg_persist reads the keys, so the product is
// not its own witness. "make soak" also pauses a node on Debian's stock kernels, on iSCSI and on NVMe.
//
// The tests of watchdog fencing have the default timeouts, and run only in make soak. Package boot has those under a real init.
//
// TestMixedVersions, TestMountSpeed and TestFailoverSpeed also run the last release. The last two print times, and need an idle machine:
//
//	O2CB_SOAK=1 go -C tests test -count=1 -timeout 30m -v ./cluster/fence -run '^TestFailoverSpeed$'
package fence
