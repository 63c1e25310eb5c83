// SPDX-License-Identifier: Apache-2.0

package resets

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

const rebootPage = "docs/reboot.md"

// typeRebootPage types the blocks of docs/reboot.md after the victim, its beta, has lost a network split and booted again.
func (c cluster) typeRebootPage() {
	c.t.Helper()
	text, err := os.ReadFile(repo.Path(rebootPage))
	if err != nil {
		c.t.Fatal(err)
	}
	blocks, err := guide.Blocks(string(text))
	if err != nil || len(blocks) == 0 {
		c.t.Fatalf("%s: %d blocks, %v", rebootPage, len(blocks), err)
	}
	toLab := strings.NewReplacer("alpha", c.other.Name(), "beta", c.victim.Name())
	toPage := strings.NewReplacer(c.other.Name(), "alpha", c.victim.Name(), "beta",
		c.other.Addr(), "192.0.2.1", c.victim.Addr(), "192.0.2.2", c.Disk(0), "/dev/sdb1")
	for _, b := range blocks {
		n := c.other
		if b.Where == "on beta" {
			n = c.victim
		}
		printed := toPage.Replace(n.MustShell("set -e\n" + toLab.Replace(b.Text)).Stdout)
		c.t.Logf("%s:%d, %s:\n%s", rebootPage, b.Line, b.Where, printed)
		if strings.HasPrefix(b.Text, "o2cb_ctl why") {
			c.compareWithRebootPage(printed)
		} else if !strings.Contains(printed, "o2net") {
			c.t.Errorf("%s does not show the split", b.Text)
		}
	}
}

var number = regexp.MustCompile(`[0-9]+`)

// compareWithRebootPage checks that why has printed each line that the page shows. It ignores numbers and spaces, and the
// order of the evidence, because two nodes log the split in the same second.
func (c cluster) compareWithRebootPage(printed string) {
	c.t.Helper()
	shown, err := guide.Section(rebootPage, "1. Ask why")
	if err != nil || len(shown) == 0 {
		c.t.Fatalf("%s shows no output: %v", rebootPage, err)
	}
	plain := func(line string) string {
		return strings.Join(strings.Fields(number.ReplaceAllString(line, "0")), " ")
	}
	var lines []string
	for line := range strings.Lines(printed) {
		lines = append(lines, plain(line))
	}
	for _, line := range shown {
		if plain(line) != "…" && !slices.Contains(lines, plain(line)) {
			c.t.Errorf("%s shows a line that why does not print:\n%s", rebootPage, line)
		}
	}
}
