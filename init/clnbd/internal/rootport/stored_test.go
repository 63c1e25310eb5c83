// SPDX-License-Identifier: Apache-2.0

package rootport

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

func TestStoredClients(t *testing.T) {
	dir := t.TempDir()
	stored.Unpack(t, "86a7ab5/clients", dir)
	r := Open("data", dir, silent.Or(nil))
	expect(t, r, "192.0.2.1:40000", true)
	expect(t, r, "[fd00::1]:40000", false)
}
