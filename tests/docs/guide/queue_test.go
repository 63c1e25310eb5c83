// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// locksPage stands for its job queue in a list of pages. locks.TestPagePrograms runs the page's programs without a cluster.
const locksPage = "docs/locks.md"

// buildWorker builds the program of the section "A job queue".
func buildWorker(t *testing.T) (program string) {
	t.Helper()
	page, err := os.ReadFile(repo.Path(locksPage))
	if err != nil {
		t.Fatal(err)
	}
	_, source, _ := strings.Cut(string(page), "\n## A job queue\n")
	_, source, _ = strings.Cut(source, "```go\n")
	source, _, _ = strings.Cut(source, "```")
	program = filepath.Join(t.TempDir(), "worker")
	if err := os.WriteFile(program+".go", []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	output(t, "go", "-C", repo.Path("."), "build", "-o", program, program+".go")
	return program
}

// runJobQueue runs a worker on each of two nodes. Each job runs once, and that of a killed holder runs after its death.
func runJobQueue(t *testing.T, c *lab.Cluster) {
	const jobs = 20
	alpha, beta := c.Node(0), c.Node(1)
	lines, err := Section(locksPage, "A job queue")
	if err != nil {
		t.Fatal(err)
	}
	submit := strings.ReplaceAll(strings.Join(lines, "\n"), "invoice-17", "invoice-$i")
	alpha.MustShell(fmt.Sprintf("set -e; for i in $(seq %d); do\n%s\ndone", jobs, submit))

	holder := alpha.Start(lab.Command{Args: []string{"o2cb_ctl", "lock", "--no-fork", "shop", "job/invoice-1", "sh", "-c", "echo held; exec sleep 1000"}})
	holder.WaitLine("held")
	program := buildWorker(t)
	alpha.Push(program, "/root/worker")
	beta.Push(program, "/root/worker")
	start := func(n *lab.Node) *lab.Process { return n.Start(lab.Command{Args: []string{"/root/worker"}}) }
	var printed string
	stop := func(worker *lab.Process) {
		worker.Kill(syscall.SIGTERM)
		r := worker.Wait()
		if r.Status != 0 || r.Stderr != "" {
			t.Errorf("a worker has ended with status %d: %s", r.Status, r.Stderr)
		}
		printed += r.Stdout
	}

	onAlpha, onBeta := start(alpha), start(beta)
	rig.Await(t, beta, "only the held job is left", `test "$(ls /srv/data/jobs)" = invoice-1`, "ls /srv/data/jobs")
	stop(onAlpha)
	stop(onBeta) // its refused tries must not keep it from exiting

	onBeta = start(beta)
	holder.Kill(syscall.SIGKILL)
	holder.Wait()
	onBeta.WaitLine("invoice-1: ")
	stop(onBeta)
	for i := 1; i <= jobs; i++ {
		if runs := strings.Count(printed, fmt.Sprintf("invoice-%d: send it\n", i)); runs != 1 {
			t.Errorf("job %d has run %d times:\n%s", i, runs, printed)
		}
	}
	beta.MustRun("rmdir", "/srv/data/jobs")
}
