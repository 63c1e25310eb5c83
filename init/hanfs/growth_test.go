// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"os"
	"strings"
	"testing"

	cost "github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// BenchmarkGrowthCheck is hanfs check at its usual size and at ten times that. Each start and each move runs this check.
func BenchmarkGrowthCheck(b *testing.B) {
	for _, size := range []packageSize{
		{packages: 1, directories: 50, clients: 4},
		{packages: 1, directories: 500, clients: 4},
		{packages: 2, directories: 50, clients: 4},
		{packages: 2, directories: 500, clients: 4},
		{packages: 1, directories: 10, clients: 50},
		{packages: 1, directories: 10, clients: 500},
	} {
		b.Run(fmt.Sprintf("packages=%d,directories=%d,clients=%d", size.packages, size.directories, size.clients), func(b *testing.B) {
			cost.Measure(b, largeCheck(b, size))
		})
	}
}

// TestCheckGrowth: ten times the directories cost about ten times the work, also beside another package. Allocations
// stand for the work, because each lookup of a path makes some.
func TestCheckGrowth(t *testing.T) {
	usual := testing.AllocsPerRun(1, largeCheck(t, packageSize{packages: 2, directories: 20, clients: 4}))
	large := testing.AllocsPerRun(1, largeCheck(t, packageSize{packages: 2, directories: 200, clients: 4}))
	if large > 12*usual {
		t.Errorf("the check makes %.0f allocations for 20 directories, and %.0f for 200", usual, large)
	}
}

// packageSize says how many packages a node has, how many directories each exports, and to how many clients.
type packageSize struct{ packages, directories, clients int }

// largeCheck writes the settings of packages, and returns a function that checks the first. That check does all its
// work, and then refuses the directories, because they are not on OCFS2.
func largeCheck(tb testing.TB, size packageSize) func() {
	tb.Setenv("PATH", "") // keep the check from asking this machine's systemd and modprobe
	f := newFixture(tb, "nfs0")
	for n := range size.packages {
		text := fmt.Appendf(nil, "ADDRESS=192.0.2.%d\nSTATE=%s%d\n", 8+n, f.path("state"), n)
		for d := range size.directories {
			dir := f.path(fmt.Sprintf("srv/nfs%d/home%d", n, d))
			f.must(os.MkdirAll(dir, 0o755))
			text = fmt.Appendf(text, `EXPORT="%s`, dir)
			for c := range size.clients {
				text = fmt.Appendf(text, " 2001:db8::%x(rw,no_root_squash)", c+1)
			}
			text = append(text, "\"\n"...)
		}
		f.write(f.path(fmt.Sprintf("etc/hanfs/nfs%d.conf", n)), string(text))
	}
	return func() {
		err := f.Check()
		if err == nil || strings.Count(err.Error(), f.path("srv/nfs0/home")) != size.directories {
			tb.Fatalf("the check has not looked at each directory: %.2000v", err)
		}
	}
}
