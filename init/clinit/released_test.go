// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"fmt"
	"strings"
	"testing"
)

// TestReleasedUnknownRequest: a newer command recognises an older daemon by these words. Never change them.
func TestReleasedUnknownRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:once:true\n")
	r.start()
	if err := r.client.send(r.context(), request{Do: "of a later version"}); !strings.HasPrefix(fmt.Sprint(err), "unknown request") {
		t.Errorf("the daemon answers %v", err)
	}
}
