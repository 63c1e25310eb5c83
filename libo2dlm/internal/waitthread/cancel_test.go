// SPDX-License-Identifier: Apache-2.0

package waitthread

import (
	"testing"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// A request can be cancelled before its new thread has started.
func TestCancelBeforeStart(t *testing.T) {
	var w Wait
	var name lockfd.Name
	name.Set("r")
	w.Cancel()
	if _, err := w.Open(lockfd.None, &name, lockfd.Shared, 0); err != lockfd.ErrNoWaiter {
		t.Errorf("the cancellation was lost: %v", err)
	}
	w.Reset()
	if _, err := w.Open(lockfd.None, &name, lockfd.Shared, 0); err == lockfd.ErrNoWaiter {
		t.Error("the next request is cancelled too")
	}
}
