// SPDX-License-Identifier: Apache-2.0

package member

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/reexec"
)

// A program that links this package, and nothing of o2cb_ctl, can repeat a release.
func TestRetryOfReleaseIsLinked(t *testing.T) {
	// The arguments keep a program without that job from running these tests again.
	out, _ := reexec.Command("o2cb-kept", "-test.run", "^$").CombinedOutput()
	if !strings.Contains(string(out), "o2cb-kept needs") {
		t.Errorf("got %q, want the usage of the job", out)
	}
}
