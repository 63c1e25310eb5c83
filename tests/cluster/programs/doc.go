// SPDX-License-Identifier: Apache-2.0

// Package programs keeps docs/programs.md true. It shows what a user's program sees on a shared volume after another
// program has changed a file, on the same node and on another one.
//
// In each case the observer opens a file, a folder or a mapping, and the changer then changes it. They take turns
// under one cluster lock. Both are roles of the test program.
package programs
