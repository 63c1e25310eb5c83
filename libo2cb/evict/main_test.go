// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"syscall"
	"testing"
)

func TestMain(m *testing.M) {
	syscall.Umask(0o022) // the results depend on the modes of the files and folders that the tests create
	m.Run()
}
