// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

// event describes a step for a trace.
type event struct {
	actor  string
	number int
	action string
}

// system calls visit for each state that can follow s. It returns what is wrong with s, or "".
type system[S comparable] func(s S, visit func(S, event)) (fault string)

// result is the outcome of a search. trace is a shortest way to the fault.
type result struct {
	fault, trace string
	states       int
}

// search visits all states that follow the zero state, until one has a fault. It stores only their 64-bit hashes.
func search[S comparable](next system[S]) result {
	seed := maphash.MakeSeed()
	hash := func(s S) uint64 { return maphash.Comparable(seed, s) }
	var start S
	parents := map[uint64]uint64{hash(start): 0}
	var from uint64
	pending := []S{start}
	visit := func(s S, _ event) {
		id := hash(s)
		if _, known := parents[id]; !known {
			parents[id], pending = from, append(pending, s)
		}
	}
	for ; len(pending) > 0; pending = pending[1:] {
		from = hash(pending[0])
		if fault := next(pending[0], visit); fault != "" {
			var path []uint64
			for id := from; parents[id] != 0; id = parents[id] {
				path = append(path, id)
			}
			slices.Reverse(path)
			return result{fault, replay(next, hash, path), len(parents)}
		}
	}
	return result{states: len(parents)}
}

// replay returns a line for each step through the states with the given hashes.
func replay[S comparable](next system[S], hash func(S) uint64, path []uint64) string {
	var trace strings.Builder
	var current S
	for _, id := range path {
		var step event
		next(current, func(s S, e event) {
			if hash(s) == id {
				current, step = s, e
			}
		})
		fmt.Fprintln(&trace, step.actor, step.number, step.action)
	}
	return trace.String()
}
