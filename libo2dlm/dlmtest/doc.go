// SPDX-License-Identifier: Apache-2.0

// Package dlmtest helps to test programs that use package libo2dlm, without a cluster
// and without root. A test can simulate other nodes that hold or request locks, node
// crashes, lost values and slow requests.
//
//	c := dlmtest.New(t.TempDir())
//	d, err := libo2dlm.Join(ctx, "myapp", c.Options()) // the program under test
//	…
//	other, err := c.Node("myapp")                      // another node
//	…
//	h, err := other.TryLock("reindex", libo2dlm.Exclusive)
//	// now the program cannot get the lock
//
// To test the death of the program's own node, run the program with other.Domain and call [Node.Crash].
//
// A simulated node joins the same directory with libo2dlm.JoinOptions.SingleNode. It holds
// locks, waits for them and notifies their holders like another process of this machine.
// The program sees the same Contended, ErrBusy, ErrValueLost and fencing tokens as on a
// cluster. Three things are not simulated, and need a test on a real cluster:
//
//   - a wait in the kernel that keeps a process from exiting
//   - a lock level that a node's kernel still caches from an earlier hold
//   - the fencing of a node
//
// To run a program without a cluster, you need only SingleNode, not this package.
package dlmtest
