// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/hanfs"
)

func runSample(args ...string) (string, error) {
	var out strings.Builder
	cmd := newSample()
	cmd.SilenceUsage = true
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	err := cmd.Execute()
	return out.String(), err
}

func TestSampleNamesAllErrors(t *testing.T) {
	text, err := runSample("--export", `"/data/a b" 192.0.2.5(rw)`, "--export", "/data/c *(wr)", "--address", "nfs", "--state", "here")
	if text != "" || err == nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	for _, want := range []string{"without spaces in its name", "no option wr", "ADDRESS=nfs", "STATE=here"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing in: %v", want, err)
		}
	}
}

// TestSampleRoundTrip checks that sample refuses a value, or prints it so that it is read back unchanged.
func TestSampleRoundTrip(t *testing.T) {
	pieces := []string{"a", "é", "NAME", "/b", " c", "#d", `"`, "'", `\`, "$", "=", ":", "\n#", "\nTHREADS=1", "\u200b", "“", "\xe9"}
	random := rand.New(rand.NewPCG(1, 2))
	word := func() (text string) {
		for range random.IntN(3) {
			text += pieces[random.IntN(len(pieces))]
		}
		return text
	}
	p, err := hanfs.New("nfs", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	settings, tables := 0, 0
	for range 1000 {
		address, export, state, node := "192.0.2.8@eth"+word(), "/data"+word()+" web"+word()+"(rw)", "/state"+word(), "alpha"+word()
		if text, err := runSample("--address", address, "--export", export, "--state", state); err == nil {
			settings++
			p.Propose(text)
			addresses, exports, dir, err := p.Values()
			if got, want := append(slices.Concat(addresses, exports), dir), []string{address, export, state}; !slices.Equal(got, want) {
				t.Fatalf("%q is read as %q: %v", want, got, err)
			}
		}
		if text, err := runSample("--table", "--prefer", node); err == nil && !strings.Contains(node, "\n") { // the flag takes one line
			tables++
			table, findings := cltab.Parse("cltab", text)
			if got := table.Policy("nfs").Prefer; !slices.Equal(got, []string{node}) {
				t.Fatalf("%q is read as %q: %v", node, got, findings)
			}
		}
	}
	if settings < 100 || tables < 100 {
		t.Errorf("only %d settings and %d tables were printed", settings, tables)
	}
	if text, err := runSample("--table", "--prefer", "NAME1"); !strings.Contains(text, "nfs=NAME1") {
		t.Errorf("%v:\n%s", err, text)
	}
}
