// SPDX-License-Identifier: Apache-2.0

// Package users shows, on real kernels, that what the local users of a node do or leave
// behind neither loses data nor keeps root from stopping the cluster: docs/security.md
// says what is promised, and tests/tree/testdata/promises.txt names the tests of each promise.
//
// It has no part that another test could use.
package users
