// SPDX-License-Identifier: Apache-2.0

// Package tutorial has the lab test that tests/README.md shows to a new contributor.
// TestTutorial in tests/tree compares the page with tutorial_test.go.
package tutorial
