// SPDX-License-Identifier: Apache-2.0

// Package linux has the names of package unix that macOS lacks. libo2dlm, libo2cb/conf and the packages that they
// import take them from here, so that programs which use these libraries compile on a laptop. Other code uses package unix.
//
// It also reads the kernel's clocks, for all packages: see [Clock].
package linux
