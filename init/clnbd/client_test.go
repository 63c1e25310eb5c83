// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"errors"
	"testing"
)

// TestLateClient: on a busy machine the time limit of o2cb_ctl status can end before it connects.
func TestLateClient(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), 0)
	defer stop()
	client := Client{Config: Config{Dir: t.TempDir()}}
	if _, err := client.Status(ctx); !errors.Is(err, ErrNoSupervisor) {
		t.Errorf("without a socket: %v", err)
	}
}
