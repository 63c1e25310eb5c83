// SPDX-License-Identifier: Apache-2.0

// Package model has only tests. They search all orders of libo2dlm's calls on one lock for a hang. Each change
// of the rules in package claim goes through them first, also beside the rules of the last release.
//
// The kernel's part follows fs/ocfs2/dlmfs/userdlm.c and fs/ocfs2/dlm of Linux 6.1, and names their functions. The larger
// searches limit the number of calls (see package seeds). The tests also remove each rule, and
// must then find the hang that it prevents.
//
// The model is simpler than the system in these ways:
//
//   - The gate is an ideal lock between nodes.
//   - A call takes its claim and its marks in one step. A second, small model checks the steps of the marks.
//   - A test of a flag can have any result. A third model checks that flags hold the right requests back.
//   - A conversion down or a cancel is one step at the master, so fault 2 of docs/kernel-faults.md cannot occur.
//   - No node dies, no lock changes its master, and the fair queue is left out.
package model
