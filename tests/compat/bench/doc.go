// SPDX-License-Identifier: Apache-2.0

// Package bench compares the speed of this project with that of the C programs of Debian's
// ocfs2-tools, and of the system calls that its lock library makes:
//
//	make bench
//
// The compared programs run in turn, in one run on one machine. The result is the ratio to C,
// the median over all rounds: below 1 this project is faster. Such a benchmark fails only if
// a command fails. Run it on an idle machine. README.md has the methods, and docs/performance.md the results.
//
// Two benchmarks compare whole lock implementations, through the programs of package worker:
//
//   - BenchmarkRivals (make bench-rivals) compares libo2dlm with etcd, Redis and PostgreSQL. Their
//     clients are in the module in the directory rivals. It fails if a lock does not exclude.
//   - BenchmarkRelease (make bench-release) compares the working tree with the last release. It
//     fails if a row is more than 10 % slower.
//
// BenchmarkBarrier compares a commit of PostgreSQL on OCFS2 with barrier=1, without it, and on ext4.
//
// # How to read the results
//
// The guests are slow, and not evenly so. In User Mode Linux a system call takes about 24 µs, and
// each page that a program touches some 23 µs, a hundred times as long as on a real machine. A Go
// program touches more pages at its start than one in C. So the commands are compared on
// Debian's kernel in an emulator.
//
// A Hold makes these system calls besides open, flock and close: two on the file of marks, a third
// if it is Shared, and an open and a close of the gate if the lock may be shared and the Hold is
// Exclusive. An open of dlmfs cannot be interrupted. So if the context can be cancelled, another
// goroutine makes the calls, which takes 10 µs more.
//
// A hand-over between nodes takes longer than with the C library:
//
//   - If the lock may be shared, its gate changes nodes as well. That takes as long as the lock
//     itself, in any language: C-apart-shareable.
//   - The request is made on a thread with its own table of descriptors, so that a killed process
//     does not keep its locks. testdata/apart.c does the same in C, and apart_test.go in Go.
//   - The marks are a dozen system calls.
//   - The guests have one processor. There a thread of Go's runtime (sysmon) wakes every 20 µs
//     around each wait in the kernel, and takes a third of the program's processor time.
//
// Do not use it for benchmarks that need no C to compare with: they are next to the code.
package bench
