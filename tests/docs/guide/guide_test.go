// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

func TestBlocks(t *testing.T) {
	blocks, err := Blocks("On alpha:\n\n```sh\none\n```\n## Next\nOn every\nOn every node:\n```sh\ntwo\nthree\n```\n")
	want := []Block{
		{Line: 4, Where: "on alpha", Text: "one\n"},
		{Line: 10, Heading: "Next", Where: "on every node", Text: "two\nthree\n"},
	}
	if err != nil || len(blocks) != 2 || blocks[0] != want[0] || blocks[1] != want[1] {
		t.Errorf("got %v and %v, want %v", blocks, err, want)
	}
	for _, page := range []string{
		"```sh\nnowhere\n```\n",
		"On alpha:\n# heading\n```sh\nnowhere\n```\n",
		"On alpha:\n```sh\nfirst\n```\n```sh\nnowhere\n```\n",
		"On alpha:\n```\nunmarked\n```\n",
		"On alpha:\n```sh\nopen\n",
	} {
		if blocks, err := Blocks(page); err == nil {
			t.Errorf("%q: got %v and no error", page, blocks)
		}
	}
}

// TestPlaces: each page says where its blocks are typed. This needs no guest.
func TestPlaces(t *testing.T) {
	pages, err := filepath.Glob(repo.Path("docs/*.md"))
	if err != nil || len(pages) < 5 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	for _, page := range append(pages, repo.Path("README.md")) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		typedElsewhere := []string{"clinit.md", "locks.md"}
		if !strings.Contains(string(text), "```sh") || slices.Contains(typedElsewhere, filepath.Base(page)) {
			continue
		}
		if _, err := Blocks(string(text)); err != nil {
			t.Errorf("%s: %v", filepath.Base(page), err)
		}
	}
}

// patience only ends a test that hangs: on a busy machine a test may take minutes.
const patience = 10 * time.Minute

// prelude runs before each block. It creates the folders of cron and node_exporter, which the lab lacks.
const prelude = `set -e
mkdir -p /etc/cron.d /var/lib/prometheus/node-exporter
export DEBIAN_FRONTEND=noninteractive
cd /root
`

// TestPages types the pages into nodes without a cluster. A page that continues another one is
// typed after it, into the same nodes.
func TestPages(t *testing.T) {
	t.Run("guide, replace", func(t *testing.T) {
		typePages(t, 2, setupWithInit, locksPage, "docs/troubleshooting.md", "docs/replace.md")
	})
	t.Run("guide, operate", func(t *testing.T) { typePages(t, 3, "docs/guide.md", scriptingPage, "docs/operate.md") })
}

// slowSections of docs/operate.md are typed only by "make soak", because they unmount the volume on all nodes, and a
// restore waits for the dead time. In CI, docs/scripting.md stops and starts a node, and "A snapshot" mounts a copy.
var slowSections = []string{"Restore the whole volume", "Add slots"}

// typePages types every block on the nodes that its page names, on all of them at the same time. It
// replaces the names and addresses of the page by those of the lab.
func typePages(t *testing.T, nodes int, pages ...string) {
	c := lab.Start(t, lab.Nodes(nodes), lab.Disk("data", "192M"), lab.Disk("larger", "256M"), lab.Disk("snapshot", "192M"),
		lab.BootLimit(patience), lab.RunLimit(patience))
	if slices.Contains(pages, setupWithInit) {
		allowLogin(c)
	}
	for _, n := range c.Nodes() {
		prepareApt(t, n)
	}
	names := []string{"/dev/sdb1", c.Disk(0), "/dev/sde1", c.Disk(2),
		// This file system is smaller than its disk, so that it can grow.
		"-L data2 /dev/sdc1", "-L data2 -b 4K " + c.Disk(1) + " 49152", "/dev/sdc1", c.Disk(1)}
	for i, n := range c.Nodes() {
		names = append(names, []string{"alpha", "beta", "gamma"}[i], n.Name(), fmt.Sprintf("192.0.2.%d", i+1), n.Addr())
	}
	for _, page := range pages {
		if page == scriptingPage {
			typeScripting(t, c, strings.NewReplacer(names...))
			continue
		}
		if page == locksPage {
			runJobQueue(t, c)
			continue
		}
		for _, b := range blocks(t, page) {
			if page == "docs/operate.md" {
				if !rig.Soaking() && slices.Contains(slowSections, b.Heading) {
					continue
				}
				prepareBackupStep(c, b)
			}
			replaces := page == "docs/operate.md" && strings.Contains(b.Text, "\nmount /srv/data\n")
			if replaces { // people name a disk in several ways; tests/packaging/boot has the UUID that init writes
				c.Node(1).MustShell("sed -i 's|^LABEL=data /srv/data |" + c.Disk(0) + "\t/srv/data/\t|' /etc/fstab && grep ^/dev.*/srv/data/ /etc/fstab")
			}
			run(t, page, b, strings.NewReplacer(names...).Replace(b.Text), places(c, b.Where))
			if replaces {
				checkReplaced(t, c)
			}
			if page == "docs/operate.md" {
				checkBackupStep(c, b)
			}
			if strings.Contains(b.Text, "tunefs.ocfs2 -N 10") {
				c.Node(1).MustShell("test $(tunefs.ocfs2 -Q %N " + c.Disk(1) + ") = 10")
			}
		}
	}
	for _, n := range c.Nodes() {
		n.MustShell("umount -a -t ocfs2")
	}
	for _, disk := range []string{c.Disk(0), c.Disk(1)} {
		if c.Node(0).Shell("blkid -t TYPE=ocfs2 "+disk).Status == 0 {
			rig.Undamaged(t, c.Node(0), disk)
		}
	}
}

// checkReplaced makes sure that the first two nodes have mounted the second disk.
func checkReplaced(t *testing.T, c *lab.Cluster) {
	t.Helper()
	for _, n := range c.Nodes()[:2] {
		if got := n.MustRun("findmnt", "-no", "SOURCE", "/srv/data").Stdout; got != c.Disk(1)+"\n" {
			t.Errorf("after the disk was replaced, %s has mounted %q, want %s", n.Name(), got, c.Disk(1))
		}
	}
}

// blocks returns the blocks of a page of the repository.
func blocks(t *testing.T, page string) []Block {
	t.Helper()
	if strings.HasPrefix(page, SetupPage) {
		return setupBlocks(t, page)
	}
	text, err := os.ReadFile(repo.Path(page))
	if err != nil {
		t.Fatal(err)
	}
	blocks, err := Blocks(string(text))
	if err != nil || len(blocks) == 0 {
		t.Fatalf("%s: %d blocks, %v", page, len(blocks), err)
	}
	return blocks
}

// places returns the nodes that a block is typed on, in groups. Each group gets it at the same
// time.
func places(c *lab.Cluster, where string) [][]*lab.Node {
	switch where {
	case "on alpha":
		return [][]*lab.Node{{c.Node(0)}}
	case "on beta", "on any node":
		return [][]*lab.Node{{c.Node(1)}}
	case "on gamma", "on delta": // the third node is outside the cluster when a page names delta
		return [][]*lab.Node{{c.Node(2)}}
	case "on one node after the other":
		return [][]*lab.Node{{c.Node(0)}, {c.Node(1)}}
	}
	return [][]*lab.Node{c.Nodes()[:2]}
}

func run(t *testing.T, page string, b Block, script string, groups [][]*lab.Node) {
	t.Helper()
	for _, group := range groups {
		var typed []*lab.Process
		for _, n := range group {
			typed = append(typed, n.Start(lab.Command{Args: []string{"sh", "-c", prelude + script}}))
		}
		for i, p := range typed {
			r := p.Wait()
			if r.Status != 0 {
				t.Fatalf("%s:%d, %s: status %d\n%s\n%s%s", page, b.Line, group[i].Name(), r.Status, b.Text, r.Stdout, r.Stderr)
			}
			t.Logf("%s:%d, %s:\n%s%s", page, b.Line, group[i].Name(), r.Stdout, r.Stderr)
			if strings.HasPrefix(page, SetupPage) {
				checkSetup(t, group[i], b, r.Stdout)
			}
			if page == "docs/operate.md" && b.Text == "o2cb_ctl status\n" {
				// status waits less than a second for the other nodes, and shows "?" on a busy host.
				for try := 0; try < 20 && strings.Contains(r.Stdout, " ? "); try++ {
					r = group[i].MustShell(b.Text)
				}
				checkStatus(t, r.Stdout)
			}
			if strings.Contains(b.Text, "/etc/cron.d/o2cb") { // with the environment of cron
				group[i].MustShell(`sed -n 's/^\* \* \* \* \* root //p' /etc/cron.d/o2cb | env -i PATH=/usr/bin:/bin /bin/sh -e
					grep '^o2cb_online.* 1$' /var/lib/prometheus/node-exporter/o2cb.prom`)
			}
		}
	}
}

var differing = regexp.MustCompile(`\b(node0|alpha|node1|beta|10\.9\.0\.\d|192\.0\.2\.\d|[0-9A-F]{32}|sdb1|ubda)\b`)

// checkStatus compares the output of a node with docs/pictures/status.txt. It ignores names and
// spaces.
func checkStatus(t *testing.T, printed string) {
	t.Helper()
	text, err := os.ReadFile(repo.Path("docs/pictures/status.txt"))
	if err != nil {
		t.Fatal(err)
	}
	_, shown, _ := strings.Cut(string(text), "\n")
	plain := func(text string) string {
		return strings.Join(strings.Fields(differing.ReplaceAllString(text, "")), " ")
	}
	if plain(printed) != plain(shown) {
		t.Errorf("docs/pictures/status.txt shows another status than\n%s", printed)
	}
}
