// SPDX-License-Identifier: Apache-2.0

// Package provision turns machines that have this package installed into a cluster with a shared volume.
//
// [Init] looks at all machines first (package machine) and finds what is in the way (problems.go, storage.go).
// It shows the plan and asks (plan.go), and changes something only then (perform.go). It records no
// progress: each step does what is missing, so the same command line completes interrupted work.
// fencing.go decides about storage fencing.
//
// [AddNode] (add.go, inherit.go, clinit.go, power.go) and [RemoveNode] (remove.go) work the same way.
//
// [AddService] and [RemoveService] (service*.go) do so for a group of clinit. Package service edits the table.
//
// [Converge] (converge.go, desired.go, divide.go, files.go) combines Init and AddNode for a tool such as Ansible. That tool
// carries the answers between the nodes, in place of ssh (relay.go).
package provision
