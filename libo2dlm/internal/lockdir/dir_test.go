// SPDX-License-Identifier: Apache-2.0

package lockdir

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

func TestRefusedJoin(t *testing.T) {
	for device, want := range map[string]string{"": "o2cb_ctl online", "sdb1": "different lists of nodes"} {
		clusters := t.TempDir()
		fixture.Write(t, clusters, map[string]string{"web/heartbeat/0103/dev": device})
		err := mkdirError(unix.EINVAL, false, clusters)
		if !errors.Is(err, lockfd.ErrOffline) || !errors.Is(err, unix.EINVAL) || !strings.Contains(err.Error(), want) {
			t.Errorf("heartbeat on %q: %v", device, err)
		}
		if device != "" && strings.Contains(err.Error(), "not online") {
			t.Errorf("a false cause: %v", err)
		}
	}
}
