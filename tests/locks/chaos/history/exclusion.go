// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// ErrOverlap means that a lock had two holders that exclude each other.
var ErrOverlap = errors.New("two holds that exclude each other overlap")

// holders is the state of a lock.
type holders struct{ readers, writers int }

// change is the beginning (+1) or the end (-1) of a hold.
type change struct {
	op *Op
	by int
}

// lockModel is a readers-writer lock.
var lockModel = porcupine.Model{
	Init: func() any { return holders{} },
	Step: func(state, in, _ any) (bool, any) {
		h, c := state.(holders), in.(change)
		if c.op.Exclusive {
			h.writers += c.by
		} else {
			h.readers += c.by
		}
		return h.writers == 0 || h == holders{writers: 1}, h
	},
}

// exclusive checks the holds of one resource. Those of one guest share a clock, and are compared exactly.
// Between guests, each hold is shortened by the error of its clock.
func exclusive(ops []Op, patience time.Duration) error {
	const allGuests = -1
	histories := map[int][]porcupine.Operation{}
	add := func(guest int, op *Op, slack int64) {
		if from, to := op.Call+slack, op.Return-slack; from < to {
			histories[guest] = append(histories[guest],
				porcupine.Operation{Input: change{op, +1}, Call: from, Return: from},
				porcupine.Operation{Input: change{op, -1}, Call: to, Return: to})
		}
	}
	for i := range ops {
		add(ops[i].boot, &ops[i], 0)
		add(allGuests, &ops[i], ops[i].slack)
	}
	for _, changes := range histories {
		if err := checkChanges(changes, patience); err != nil {
			return err
		}
	}
	return nil
}

// checkChanges gives porcupine one window at a time. A window ends where the lock is free.
func checkChanges(changes []porcupine.Operation, patience time.Duration) error {
	slices.SortFunc(changes, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	first, open := 0, 0
	for i, c := range changes {
		if open += c.Input.(change).by; open > 0 || i-first < windowSize && i+1 < len(changes) {
			continue
		}
		window := changes[first : i+1]
		switch porcupine.CheckOperationsTimeout(lockModel, window, patience) {
		case porcupine.Illegal:
			legal := 1
			for porcupine.CheckOperations(lockModel, window[:legal+1]) {
				legal++
			}
			return fmt.Errorf("%w: %+v after %+v", ErrOverlap, *window[legal].Input.(change).op, *window[legal-1].Input.(change).op)
		case porcupine.Unknown:
			return fmt.Errorf("%w on %d holds in %v", errUndecided, len(window)/2, patience)
		}
		first = i + 1
	}
	return nil
}
