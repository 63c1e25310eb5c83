// SPDX-License-Identifier: Apache-2.0

// Package distributions installs our packages on clean systems of other releases than
// this machine's: in containers, which tell fast what dpkg, systemd and the scripts make
// of it, and in guests with a kernel of their own, where a volume is mounted and the
// system boots again. "make test-all" takes one path for each release, "make soak"
// takes all.
package distributions
