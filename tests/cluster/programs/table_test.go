// SPDX-License-Identifier: Apache-2.0

package programs

import (
	"encoding/json"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// A pageRow is a row of the page's table.
type pageRow struct{ assumption, result, remedy string }

// readTable returns the rows of the page, which are in the order of rows.
func readTable(t *testing.T) []pageRow {
	t.Helper()
	var table []pageRow
	for line := range strings.Lines(readPage(t)) {
		if cells := strings.Split(line, "|"); len(cells) == 5 {
			table = append(table, pageRow{strings.TrimSpace(cells[1]), strings.TrimSpace(cells[2]), strings.TrimSpace(cells[3])})
		}
	}
	table = table[2:] // after the heading
	if len(table) != len(rows) {
		t.Fatalf("the page has %d rows, and the test has %d", len(table), len(rows))
	}
	for i, r := range rows {
		if !strings.HasPrefix(table[i].assumption, r.begins) {
			t.Fatalf("row %d of the page is %q, want %q", i+1, table[i].assumption, r.begins)
		}
		if strings.Contains(table[i].remedy, "`fstat`") != r.curedByFstat {
			t.Errorf("the page and the test disagree whether fstat is a remedy for %q", r.begins)
		}
	}
	return table
}

var failure = regexp.MustCompile(`^\*\*fails(?: on Linux (\d+)\.(\d+) and later)?\*\*`)

// holds reports what the page says of the assumption on a kernel.
func (r pageRow) holds(t *testing.T, kernel kernelfault.Version) bool {
	t.Helper()
	match := failure.FindStringSubmatch(r.result)
	if match == nil {
		if r.result != "holds" {
			t.Fatalf("cannot read the result %q", r.result)
		}
		return true
	}
	major, _ := strconv.Atoi(match[1]) // without a version it fails from 0.0 on
	minor, _ := strconv.Atoi(match[2])
	return !kernel.AtLeast(major, minor)
}

func kernelOf(t *testing.T, c *lab.Cluster) kernelfault.Version {
	t.Helper()
	kernel, err := kernelfault.Identify(c.Kernel(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	return kernel.Version
}

// TestPageHasRows needs no kernel.
func TestPageHasRows(t *testing.T) {
	for i, r := range readTable(t) {
		alwaysHolds := r.result == "holds"
		if hasRemedy := rows[i].curedByFstat || len(rows[i].remedies) > 0; hasRemedy == alwaysHolds {
			t.Errorf("%q: the test has a remedy: %t, but the page says %q", r.assumption, hasRemedy, r.result)
		}
	}
}

// testTable plays each row and each remedy, on one node and on two.
func testTable(t *testing.T, c *lab.Cluster) {
	var changers []*lab.Process
	for _, n := range c.Nodes() {
		changer := n.StartSelf("changer")
		changer.WaitLine("listening")
		changers = append(changers, changer)
	}
	r := c.Node(1).RunSelf("observer", c.Node(1).Addr(), c.Node(0).Addr())
	for _, changer := range changers {
		if ended := changer.Wait(); ended.Status != 0 {
			t.Errorf("the changer has failed: %s", ended.Stderr)
		}
	}
	var all map[string]results
	if err := json.Unmarshal([]byte(r.Stdout), &all); err != nil {
		t.Fatalf("the observer has failed: %v\n%s", err, r.Stderr)
	}
	for i, onPage := range readTable(t) {
		holds := onPage.holds(t, kernelOf(t, c))
		for _, test := range rows[i].cases {
			seen := all[test.name]
			if seen.OneNode != test.want {
				t.Errorf("%s on one node: %q, want %q", test.name, seen.OneNode, test.want)
			}
			if (seen.TwoNodes == test.want) != holds {
				t.Errorf("%s on two nodes with Linux %s: %q instead of %q, but the page says %s", test.name, c.Kernel(), seen.TwoNodes, test.want, onPage.result)
			}
			if !holds {
				t.Logf("%s on two nodes: %s", test.name, seen.TwoNodes)
			}
			if rows[i].curedByFstat && seen.AfterFstat != test.want {
				t.Errorf("%s after fstat: %q, want %q", test.name, seen.AfterFstat, test.want)
			}
		}
		for _, test := range rows[i].remedies {
			if seen := all[test.name]; seen.OneNode != test.want || seen.TwoNodes != test.want {
				t.Errorf("the remedy %s: %+v, want %q", test.name, seen, test.want)
			}
		}
	}
}

// testKernelWarning: doctor warns exactly on the kernels on which a removed file fails, and nothing else reacts.
func testKernelWarning(t *testing.T, c *lab.Cluster) {
	hasFault := false
	for _, r := range readTable(t) {
		if strings.HasPrefix(r.assumption, "an open file or a running program") {
			hasFault = !r.holds(t, kernelOf(t, c))
		}
	}
	n := c.Node(0)
	report := n.Shell("o2cb_ctl doctor --no-peers | grep '^[a-z]* *kernel '").Stdout
	warns := strings.HasPrefix(report, "warning") && strings.Contains(report, "another node removes or replaces a file")
	if strings.Count(report, "\n") != 1 || warns != hasFault || !warns && !strings.HasPrefix(report, "ok") {
		t.Errorf("Linux %s has the fault: %t, but doctor says:\n%s", c.Kernel(), hasFault, report)
	}
	if out := n.Shell("o2cb_ctl check --strict; o2cb_ctl status --verbose; o2cb_ctl status --json").Stdout; strings.Contains(out, "removes or replaces") {
		t.Errorf("check or status reports the fault:\n%s", out)
	}
	n.MustShell("o2cb_ctl metrics | grep -x 'o2cb_kernel_faults.* 0'")
}

// blockOfPage returns the page's block of commands that has a text.
func blockOfPage(t *testing.T, text string) string {
	t.Helper()
	blocks, err := guide.Blocks(readPage(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range blocks {
		if strings.Contains(b.Text, text) {
			return "set -e\n" + b.Text
		}
	}
	t.Fatalf("the page has no block with %q", text)
	return ""
}

func readPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(repo.Path("docs/programs.md"))
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// testExamples types the page's blocks, and its other advice for scripts.
func testExamples(t *testing.T, c *lab.Cluster) {
	const log = mountPoint + "/report.log"
	c.Node(0).MustRun("touch", log)
	rig.Together(t, c.Nodes(), blockOfPage(t, "report.log"))
	rig.Together(t, c.Nodes(), "o2cb_ctl lock --timeout 1m jobs report -c 'echo inside on $(hostname) >>"+log+" 2>&1'")
	expectLines(t, c, log, 4)

	c.Node(0).MustRun("touch", mountPoint+"/shop.lock")
	rig.Together(t, c.Nodes(), blockOfPage(t, "shop.db"))

	const app = mountPoint + "/app"
	c.Node(0).MustRun("cp", "/bin/dash", app)
	for deployment := range 2 {
		replaced := "/tmp/replaced" + strconv.Itoa(deployment)
		running := c.Node(1).Start(lab.Command{Args: []string{app, "-c", "echo running; until [ -e " + replaced + " ]; do sleep 0.1; done; umask"}})
		running.WaitLine("running")
		c.Node(0).MustShell("sleep 1; cp /bin/dash " + app + ".new\n" + blockOfPage(t, "app.old"))
		c.Node(1).MustShell("fuser " + app + ".old.* && touch " + replaced)
		if r := running.Wait(); r.Status != 0 {
			t.Errorf("the replaced program has failed: %+v", r)
		}
	}
	rig.Together(t, c.Nodes(), "! fuser "+app+".old.*")
}

// testMovedFolder crashes the second node, so it comes last.
func testMovedFolder(t *testing.T, c *lab.Cluster) {
	mover, user := c.Node(0), c.Node(1)
	mover.MustShell("cd " + mountPoint + " && mkdir -p old/folder new && touch old/folder/file")
	user.MustRun("sysctl", "kernel.panic_on_oops=1")
	user.Start(lab.Command{Args: []string{"sh", "-c", "exec <" + mountPoint + "/old/folder/file; echo open; exec sleep 9999"}}).WaitLine("open")
	mover.MustShell("cd " + mountPoint + " && mv old/folder new")
	user.ExpectOff()
	if r, err := user.Exec(t.Context(), lab.Command{Args: []string{"ls", mountPoint + "/new/folder"}}); err == nil {
		t.Fatalf("Linux %s survives, so the page and fault 25 of docs/kernel-faults.md are outdated: %+v", c.Kernel(), r)
	}
	<-user.Off()
	if console := rig.Console(t, user); !strings.Contains(console, "dl->dl_parent_blkno != parent_blkno") {
		t.Errorf("the node has crashed for another reason:\n%s", console)
	}
	mover.PowerOff() // its volume hangs for the dead time
}
