// SPDX-License-Identifier: Apache-2.0

package child

import "testing"

func TestReaderOfNothing(t *testing.T) {
	if cmd, err := TurnReader("no-such-device", "R"); err == nil {
		t.Errorf("a command for no device: %v", cmd)
	}
}
