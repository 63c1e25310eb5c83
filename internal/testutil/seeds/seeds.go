// SPDX-License-Identifier: Apache-2.0

// Package seeds tells simulations, property tests and long tables how many cases to run.
//
// A plain go test runs a few cases of each kind. With O2CB_ALL_SEEDS=1, or with O2CB_SOAK set, it runs all of them.
//
// Call this package from a test or from a helper function of its package, not from init or TestMain.
// Otherwise the cache of go test does not see the variables, and CI does not find the test.
package seeds

import "os"

// All reports whether tests should run all their cases.
func All() bool {
	return os.Getenv("O2CB_ALL_SEEDS") == "1" || os.Getenv("O2CB_SOAK") != ""
}

// Count returns all if tests should run all their cases, and otherwise few.
func Count(few, all int) int {
	if All() {
		return all
	}
	return few
}
