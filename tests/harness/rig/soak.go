// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"os"
	"strconv"
	"testing"
)

// Rounds returns how many rounds make soak asks for, but never fewer than the usual number.
func Rounds(usual int) int {
	if n, err := strconv.Atoi(os.Getenv("O2CB_SOAK")); err == nil && n > 0 {
		return max(n, usual)
	}
	return usual
}

// Soaking reports whether this is make soak, which has time for every case of a test.
func Soaking() bool { return Rounds(0) > 0 }

// Soak returns how many rounds make soak asks for, in O2CB_SOAK, and skips a test that is
// for it alone.
func Soak(tb testing.TB) int {
	tb.Helper()
	n := Rounds(0)
	if n == 0 {
		tb.Skip("runs in make soak, or with O2CB_SOAK=1")
	}
	return n
}
