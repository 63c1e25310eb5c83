// SPDX-License-Identifier: Apache-2.0

// Package recovered tests on real kernels that a node resets itself when another one has replayed its
// journal or declared it dead, and at no other time, and that a node is recovered even if it reboots quickly.
// The disks have no reservations.
package recovered
