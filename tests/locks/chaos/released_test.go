// SPDX-License-Identifier: Apache-2.0

package chaos

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// releases returns the commits in O2CB_CHAOS_RELEASES, oldest first. make chaos sets the variable.
// CI does not, because it needs the history of the repository.
func releases() []string { return strings.Fields(os.Getenv("O2CB_CHAOS_RELEASES")) }

// buildReleased builds today's worker against each release, and returns the programs' paths.
func buildReleased(tb lab.TB) (workers []string) {
	tb.Helper()
	for _, commit := range releases() {
		workers = append(workers, buildAt(tb, commit, "worker"))
	}
	return workers
}

// buildAt builds one of today's programs against a commit, and returns its path.
func buildAt(tb lab.TB, commit, program string) string {
	tb.Helper()
	const script = `git -C "$3" archive "$1" | tar -x -C "$2" --exclude tests
mkdir -p "$2/tests/locks/chaos"
cp -R "$4" history "$2/tests/locks/chaos"
cp "$3/tests/go.mod" "$3/tests/go.sum" "$2/tests"
CGO_ENABLED=0 go -C "$2/tests" build -mod=mod -buildvcs=false -o "../$4-$1" "./locks/chaos/$4"`
	dir := tb.TempDir()
	if out, err := exec.Command("sh", "-ec", script, "sh", commit, dir, repo.Path(), program).CombinedOutput(); err != nil {
		tb.Fatalf("build the %s against %s (a shallow clone needs git fetch --unshallow): %v\n%s", program, commit, err, out)
	}
	return filepath.Join(dir, program+"-"+commit)
}
