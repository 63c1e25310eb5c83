// SPDX-License-Identifier: Apache-2.0

// Package simulator plays clusters, each from a seed. Every simulated daemon runs the real packages engine,
// placement, decide, group and await on a real table. The machine below it and the cluster around it are models.
//
// The simulator kills nodes, stops and kills daemons, cuts networks, fills disks, sets clocks, edits tables and types commands,
// some with --wait. Stop lines fail or hang, and processes outlive SIGKILL. Volumes block until a dead node is
// recovered. Other programs start and stop units, and add and remove addresses.
//
// The invariants are in three files:
//
//   - safe_test.go: what holds at every moment, and the time limits
//   - calm_test.go: what holds some time after the last fault
//   - wait_test.go: what holds when --wait ends
//
// guest_test.go has libvirt guests, with their own stories and random faults. guest_order_test.go has guests that are after
// each other. planned_test.go has drains, freezes and a local group, and checks that planned work
// leaves no group without a node. policy_test.go has the faults of an ordinary day, with the default settings.
//
// To run it:
//
//	go test ./init/clinit/internal/simulator                             a few seeds
//	O2CB_ALL_SEEDS=1 go test ./init/clinit/internal/simulator            what CI runs
//	go test -v ./init/clinit/internal/simulator -run Seeds -args -seeds 1000 -days 2
//	go test -v ./init/clinit/internal/simulator -run Seeds -args -seed 42 -story     one seed again, step by step
//
// The tests in tests/services/owner show on real kernels what the models take for granted.
package simulator
