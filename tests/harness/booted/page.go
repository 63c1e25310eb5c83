// SPDX-License-Identifier: Apache-2.0

package booted

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// Page is a guide of docs/ that is typed on machines.
type Page struct {
	Name   string
	Blocks []guide.Block
	names  *strings.Replacer      // what the page calls them, to what they are called here
	Places map[string][]*lab.Node // by the words of guide.Block.Where
}

// Read reads a page of this repository, or the one with that absolute path. names are pairs: a word of the
// page, and its replacement.
func Read(t *testing.T, name string, places map[string][]*lab.Node, names ...string) *Page {
	t.Helper()
	path := name
	if !filepath.IsAbs(path) {
		path = repo.Path(name)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	blocks, err := guide.Blocks(string(text))
	if err != nil || len(blocks) == 0 {
		t.Fatalf("%s: %d blocks, %v", name, len(blocks), err)
	}
	return &Page{name, blocks, strings.NewReplacer(names...), places}
}

// Type types a block on all its machines at once, as a person has it in a root's shell. Every command has to end with 0.
func (p *Page) Type(t *testing.T, b guide.Block) {
	t.Helper()
	t.Logf("%s:%d, %s", p.Name, b.Line, b.Where)
	const failed = `trap 'echo "$BASH_COMMAND: status $?" >>/root/failed' ERR` + "\n"
	Together(t, p.Places[b.Where], "export DEBIAN_FRONTEND=noninteractive; cd /root; : >failed\n"+
		"bash -c "+shellword.Quote(failed+p.Text(b))+" >typed 2>&1 </dev/null || { cat typed; exit 1; }")
	for _, n := range p.Places[b.Where] {
		if r := n.MustRun("cat", "/root/failed"); r.Stdout != "" {
			t.Errorf("%s:%d: on %s failed: %s%s", p.Name, b.Line, n.Name(), r.Stdout, n.MustRun("cat", "/root/typed").Stdout)
		} else if strings.Contains(b.Text, "clinit add") {
			t.Log(n.MustRun("cat", "/root/typed").Stdout)
		}
	}
}

// Text returns a block with the names of the lab.
func (p *Page) Text(b guide.Block) string { return p.names.Replace(b.Text) }

// Index returns the number of the first block that contains a text.
func (p *Page) Index(t *testing.T, text string) int {
	t.Helper()
	i := slices.IndexFunc(p.Blocks, func(b guide.Block) bool { return strings.Contains(b.Text, text) })
	if i < 0 {
		t.Fatalf("no block of %s has %q", p.Name, text)
	}
	return i
}
