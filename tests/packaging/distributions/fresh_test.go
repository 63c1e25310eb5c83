// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestDemo types the first command of the README where nothing is prepared but git, make and Go.
func TestDemo(t *testing.T) { fresh(t, "The demo took", "demo", "root", "ann", "container") }

// TestTest types the second one.
func TestTest(t *testing.T) { fresh(t, "All phases have passed", "test", "root", "ann") }

// TestTestAll shows that an ordinary user can run make test and the other tests too. CI runs them only as root.
func TestTestAll(t *testing.T) { fresh(t, "All phases have passed", "test-all", "ann") }

// fresh makes a target for each user on each release, and wants a phrase of its output.
func fresh(t *testing.T, want, target string, users ...string) {
	rig.Soak(t)
	for _, release := range []string{"bookworm", "trixie"} {
		for _, user := range users {
			t.Run(release+"/"+user, func(t *testing.T) {
				out, err := exec.CommandContext(t.Context(), repo.Path("tests/fresh"), release, user, "make", target).CombinedOutput()
				if err != nil || !strings.Contains(string(out), want) {
					t.Fatalf("%v\n%s", err, tail(string(out)))
				}
				t.Log(tail(string(out)))
			})
		}
	}
}
