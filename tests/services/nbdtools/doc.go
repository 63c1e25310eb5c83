// SPDX-License-Identifier: Apache-2.0

// Package nbdtools runs clnbd's server on this machine, on 127.0.0.1, beside other programs that speak NBD.
// Only the test of block devices needs a guest. For an ordinary user, clnbd runs in a user namespace.
//
// The tests use qemu-img, qemu-io, nbdinfo and nbdcopy as clients. BenchmarkServers (make bench-nbd) compares
// the server's speed with that of nbd-server, nbdkit and qemu-nbd.
package nbdtools
