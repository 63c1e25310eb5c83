// SPDX-License-Identifier: Apache-2.0

// Package kernels takes a two-node cluster through a full cycle on one kernel, next to the C
// tools of one release: online, mounted, a lock that changes nodes, offline, unloaded. "make
// soak" runs it on the kernels of three releases, as stock kernel and as User Mode Linux:
// Debian 12 (Linux 6.1, ocfs2-tools 1.8.7), 13 (6.12, 1.8.8) and testing (7.2, 1.8.9).
// O2CB_LAB_PACKAGES names the release.
package kernels
