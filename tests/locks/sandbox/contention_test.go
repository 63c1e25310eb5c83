// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"fmt"
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// contention is a case in which two confined processes on each node take one lock in a loop.
type contention struct {
	domain string
	verb   string // of locker
	in     sandbox
}

var cheapCases = []contention{
	{"container", "release", container(withRun, "/dlm")},
	{"unit", "drop", unit("ReadWritePaths=/dlm")},
}

var otherCases = []contention{
	{"own-run", "release", namespace("-t tmpfs none")},
	{"read-only-run", "drop", namespace("-o remount,bind,ro")},
	{"empty-image-drop", "drop", container(withoutRun, "/dlm")},
	{"empty-image", "release", container(withoutRun, "/dlm")},
	{"container-shared", "drop", container(withRun, "/dlm", "/run/o2cb/dlm")},
	{"unit-shared", "drop", unit("ReadWritePaths=/dlm /run/o2cb/dlm")},
}

func TestContention(t *testing.T) {
	rig.Soak(t)
	c := bootCluster(t, 3)
	testContention(t, c, slices.Concat(cheapCases, otherCases), "30s")
	for _, n := range c.Nodes() {
		if r := n.Shell("grep -ls dlmfs_ /proc/[0-9]*/task/*/stack"); r.Stdout != "" {
			t.Errorf("threads of %s still sleep in dlmfs: %s", n.Name(), r.Stdout)
		}
	}
	rig.Together(t, c.Nodes(), "o2cb_ctl service offline")
}

func testContention(t *testing.T, c *lab.Cluster, cases []contention, duration string) {
	for _, test := range cases {
		t.Run(test.domain, func(t *testing.T) {
			nodes := slices.Repeat(c.Nodes(), 2)
			var scripts []string
			for _, n := range nodes {
				scripts = append(scripts, test.in(n, test.verb+" "+test.domain+" "+duration))
			}
			var running []*lab.Process
			for i, n := range nodes {
				running = append(running, start(n, scripts[i]))
			}
			grants := make([]int, len(nodes))
			for i, p := range running {
				r := p.Wait()
				if _, err := fmt.Sscanf(r.Stdout, "%d grants", &grants[i]); err != nil || r.Status != 0 {
					t.Fatalf("%s: %+v\n%s", nodes[i].Name(), r, nodes[i].BlockedTasks())
				}
			}
			t.Log("grants of each process:", grants)
			rig.Together(t, c.Nodes(), locker+" release "+test.domain+" 0s")
		})
	}
}

func start(n *lab.Node, script string) *lab.Process {
	return n.Start(lab.Command{Args: []string{"sh", "-c", script}})
}
