// SPDX-License-Identifier: Apache-2.0

// Package testutil is the folder of the helpers and samples for unit tests. It has no code itself.
//
// Only tests import its packages. The helpers for tests on real kernels are in tests/harness.
package testutil
