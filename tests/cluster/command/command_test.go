// SPDX-License-Identifier: Apache-2.0

package command

import (
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) {
	lab.Main(m, nil)
}

// maxSize is how large the binary may be, in bytes.
const maxSize = 27 << 20

func TestBinaryIsStaticAndSmall(t *testing.T) {
	tool := rig.Tool(t, "o2cb_ctl")
	binary, err := elf.Open(tool)
	if err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	for _, p := range binary.Progs {
		if p.Type == elf.PT_INTERP || p.Type == elf.PT_DYNAMIC {
			t.Errorf("%s has a segment %v: it is not static", tool, p.Type)
		}
	}
	info, err := os.Stat(tool)
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() >= maxSize {
		t.Errorf("%s has %d bytes, want less than %d", tool, info.Size(), maxSize)
	}
}

func TestVersionIsStamped(t *testing.T) {
	out, err := exec.Command(rig.Tool(t, "o2cb_ctl"), "--version").Output()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(string(out), "o2cb_ctl version 0.") {
		t.Errorf("--version says %q", out)
	}
}

func TestLinksAreTheSameBinary(t *testing.T) {
	tool, err := os.Stat(rig.Tool(t, "o2cb_ctl"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"o2cb", "ocfs2_hb_ctl", "o2hbmonitor"} {
		link, err := os.Stat(rig.Tool(t, name))
		if err != nil {
			t.Fatal(err)
		}
		if !os.SameFile(tool, link) {
			t.Errorf("%s is another file than o2cb_ctl", name)
		}
	}
}

// TestStartIsQuick counts what the packages of the command allocate before it does what it
// was told. Unlike the time that this takes, the count is the same on a busy machine.
func TestStartIsQuick(t *testing.T) {
	const most = 1100
	cmd := exec.Command(rig.Tool(t, "o2cb_ctl"), "--version")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	var trace strings.Builder
	cmd.Stderr = &trace
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	packages, sum := 0, 0
	for line := range strings.Lines(trace.String()) {
		var name string
		var at, took float64
		var bytes, allocations int
		if _, err := fmt.Sscanf(line, "init %s @%f ms, %f ms clock, %d bytes, %d allocs", &name, &at, &took, &bytes, &allocations); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		packages, sum = packages+1, sum+allocations
	}
	t.Logf("%d packages allocate %d times", packages, sum)
	if packages == 0 || sum > most {
		t.Errorf("%d packages allocate %d times at the start, want at most %d:\n%s", packages, sum, most, &trace)
	}
}
