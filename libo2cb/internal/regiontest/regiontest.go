// SPDX-License-Identifier: Apache-2.0

// Package regiontest keeps tests from sharing the semaphores of a heartbeat region.
package regiontest

import (
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
)

// New returns a region name that nothing else on this machine uses, and removes its semaphores when
// the test ends. A test that starts or stops a region needs one, because all users of a machine share the semaphores.
func New(tb testing.TB) string {
	raw := make([]byte, 16)
	_, _ = rand.Read(raw) // it never fails
	region := fmt.Sprintf("%X", raw)
	tb.Cleanup(func() {
		if id, err := findSemaphores(region); err == nil {
			_ = semaphore.Remove(id)
		}
	})
	return region
}

// ExpectNoSemaphores fails a test that creates the semaphores of a region and leaves them behind.
func ExpectNoSemaphores(tb testing.TB, region string) {
	if _, err := findSemaphores(region); err == nil {
		return // they are not from this test
	}
	tb.Cleanup(func() {
		if id, err := findSemaphores(region); err == nil {
			tb.Errorf("the semaphores of region %s are left (ipcrm -s %d); use regiontest.New", region, id)
		}
	})
}

func findSemaphores(region string) (id int, err error) {
	return semaphore.Find(int32(crc32.ChecksumIEEE([]byte(region))))
}
