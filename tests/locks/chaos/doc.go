// SPDX-License-Identifier: Apache-2.0

// Package chaos checks that the locks of libo2dlm hold under faults, on three nodes.
//
// In TestChaos, programs with several goroutines use a few locks and leases, and join and close domains.
// Meanwhile programs are killed, containers are frozen, nodes lose
// power or their network, and messages are delayed or dropped. Package history then checks what the programs have
// recorded. A program also fails if its threads or descriptors grow.
// Other tests build deliberately broken libraries, to show that this check can fail.
//
// In TestAllCalls, programs make each call of the library with each option, on new names too, and remove locks. They run as
// root and as two users, with their own or a read-only /run, and in a PID namespace. Programs are killed, but no node fails.
//
// By default each test takes about a minute, and its programs pause often. "make chaos" sets these variables:
//
//	O2CB_CHAOS_TIME      how long the faults last, such as 10m; the programs then run at full speed
//	O2CB_CHAOS_RELEASES  commits against which some programs of one node are built; TestAllCalls takes the last one
//
// With the flag -stock, TestAllCalls boots Debian's kernel with two processors.
package chaos
