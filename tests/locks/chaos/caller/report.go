// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// report prints what the test judges.
type report struct {
	printed sync.Map // the names given to used
	holds   atomic.Int64
}

func (r *report) used(names ...string) {
	for _, name := range names {
		if _, known := r.printed.LoadOrStore(name, true); !known {
			fmt.Println("used", name)
		}
	}
}

func (r *report) wrong(format string, args ...any) { fmt.Printf("wrong: "+format+"\n", args...) }

// note records the result of a call, and reports whether it has succeeded. Each call may time out, or meet a Close or MaxWaiters.
func (r *report) note(call string, err error, expected ...error) bool {
	expected = append(expected, context.Canceled, context.DeadlineExceeded, libo2dlm.ErrClosed, libo2dlm.ErrTooManyWaiters)
	if err == nil {
		r.used(call)
	} else if !slices.ContainsFunc(expected, func(e error) bool { return errors.Is(err, e) }) {
		r.wrong("%s: %v", call, err)
	}
	return err == nil
}
