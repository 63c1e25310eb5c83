// SPDX-License-Identifier: Apache-2.0

package thread

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

// TestDo: the main thread never changes its namespaces, because /proc/self would follow it.
func TestDo(t *testing.T) {
	for range 200 {
		if err := Do(func() error {
			if unix.Gettid() == unix.Getpid() {
				return errors.New("the function runs on the main thread")
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
}
