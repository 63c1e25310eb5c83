// SPDX-License-Identifier: Apache-2.0

// Package verdict says in one word how the cluster is, and lists its problems. It covers nodes, volumes,
// fencing, the groups of clinit and the disks of clnbd. Every command that reports health gets it from [Take].
package verdict
