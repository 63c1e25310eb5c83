// SPDX-License-Identifier: Apache-2.0

package patience

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// TestTry: a loop waits once for a call that hangs, and uses it again when it has returned.
func TestTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Guard
		volume, began := make(chan struct{}), time.Now()
		read := func() (bool, error) { <-volume; return true, nil }
		for _, want := range []error{errLate, syscall.EALREADY, syscall.EALREADY} {
			if _, err := g.Try(time.Second, read); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		if waited := time.Since(began); waited != time.Second {
			t.Errorf("waited %v", waited)
		}
		close(volume)
		synctest.Wait()
		if got, err := g.Try(time.Second, read); !got || err != nil {
			t.Errorf("afterwards: %v, %v", got, err)
		}
	})
}
