// SPDX-License-Identifier: Apache-2.0

//go:build released

package main

import (
	"reflect"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// joinOptions makes two of three programs fair, if their release has JoinOptions.Fair.
func joinOptions(process uint32) *libo2dlm.JoinOptions {
	opts := &libo2dlm.JoinOptions{}
	if fair := reflect.ValueOf(opts).Elem().FieldByName("Fair"); fair.IsValid() {
		fair.SetBool(process%3 != 0)
	}
	return opts
}

// Up to version 0.2.0, a Join can make a wait thread keep a lock of another Domain.
const joinsWhileLocking = false
