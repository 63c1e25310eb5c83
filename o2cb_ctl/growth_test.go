// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// These benchmarks run a command at its usual size and at ten times that, to show a cost that grows faster than
// its job. They leave out the start of the program, which would hide that.

// BenchmarkGrowthHistory is o2cb_ctl history with a system log of many boots.
func BenchmarkGrowthHistory(b *testing.B) {
	atTwoSizes(b, "boots", 20, func(b *testing.B, root string, boots int) {
		writeInput(b, root, "var/log/syslog", logOfBoots(boots))
		writeInput(b, root, "etc/hostname", "alpha\n")
		fixture.Measure(b, func() {
			expectCount(b, boots, "node beta is declared dead", "o2cb_ctl", "--root", root, "history", "--no-peers", "--since", "2000-01-01")
		})
	})
}

// BenchmarkGrowthWhy is o2cb_ctl why --log with the same log.
func BenchmarkGrowthWhy(b *testing.B) {
	atTwoSizes(b, "boots", 20, func(b *testing.B, root string, boots int) {
		writeInput(b, root, "syslog", logOfBoots(boots))
		fixture.Measure(b, func() {
			expectCount(b, boots, `"cause":`, "o2cb_ctl", "--root", root, "why", "--json", "--log", "/syslog")
		})
	})
}

// BenchmarkGrowthImport is o2cb_ctl import --replace with a new port for each node, and then export.
func BenchmarkGrowthImport(b *testing.B) {
	atTwoSizes(b, "nodes", 25, func(b *testing.B, root string, nodes int) {
		port := 7000
		replace := func() {
			port++
			text := []byte("version = 1\n[[clusters]]\nname = \"web\"\n")
			for i := range nodes {
				text = fmt.Appendf(text, "[[clusters.nodes]]\nname = \"node%d\"\nnumber = %[1]d\naddress = \"192.0.2.%d\"\nport = %d\n", i, i+1, port)
			}
			writeInput(b, root, "web.toml", string(text))
			expectCount(b, 1, "imported cluster web", "o2cb_ctl", "--root", root, "import", "--replace", "/web.toml")
			expectCount(b, nodes, fmt.Sprint("port = ", port), "o2cb_ctl", "--root", root, "export")
		}
		replace() // the first import only creates the file
		fixture.Measure(b, replace)
	})
}

// BenchmarkGrowthClnbd is clnbd check for a machine that serves many images, and attaches as many disks.
func BenchmarkGrowthClnbd(b *testing.B) {
	atTwoSizes(b, "disks", 30, func(b *testing.B, root string, disks int) {
		var text []byte
		for i := range disks {
			image := writeInput(b, root, fmt.Sprintf("disk%d.img", i), strings.Repeat("\x00", 4096))
			text = fmt.Appendf(text, "server out%d %d %s --allow 192.0.2.1,192.0.2.2\n", i, 10809+i, image)
			text = fmt.Appendf(text, "client in%d /dev/nbd%[1]d 192.0.2.9 %d\n", i, 10809+i)
		}
		file := writeInput(b, root, "clnbd.conf", string(text))
		fixture.Measure(b, func() { expectCount(b, 1, fmt.Sprint(disks, " servers"), "clnbd", "check", file) })
	})
}

// BenchmarkGrowthCltab is clinit check.
func BenchmarkGrowthCltab(b *testing.B) {
	atTwoSizes(b, "services", 30, func(b *testing.B, root string, services int) {
		file := writeInput(b, root, "cltab", tableOfServices(services))
		fixture.Measure(b, func() { expectCount(b, 1, fmt.Sprint(services, " groups"), "clinit", "check", file) })
	})
}

// BenchmarkGrowthMetrics is o2cb_ctl metrics while clinit is stopped. The verdict then comes from the table, as it
// does for status.
func BenchmarkGrowthMetrics(b *testing.B) {
	atTwoSizes(b, "services", 30, func(b *testing.B, root string, services int) {
		writeInput(b, root, "etc/cltab", tableOfServices(services))
		writeInput(b, root, "etc/hostname", "alpha\n")
		writeInput(b, root, "proc/self/mountinfo", "22 1 8:1 / / rw,relatime - ext4 /dev/sda1 rw\n")
		writeInput(b, root, "proc/filesystems", "nodev\tproc\n")
		writeInput(b, root, "proc/modules", "")
		fixture.Measure(b, func() { expectCount(b, 1, "o2cb_online 0", "o2cb_ctl", "--root", root, "metrics") })
	})
}

// tableOfServices returns a cltab in which each service has a test, a server, an address and a check.
func tableOfServices(services int) string {
	var text []byte
	for i := range services {
		text = fmt.Appendf(text, ":::service:g%[1]d\ng%[1]d:disk:test,:test:mountpoint -q /srv/g%[1]d\n", i)
		text = fmt.Appendf(text, "g%[1]d:server::respawn:/bin/sleep %[1]d\n:::check:g%[1]d=tcp:%[2]d\n", i, 8000+i)
		text = fmt.Appendf(text, ":::address:g%d=2001:db8::%x/64@lo\n", i, i+1)
	}
	return string(text)
}

// atTwoSizes runs a benchmark at the usual size and at ten times that, each time with an empty root directory.
func atTwoSizes(b *testing.B, unit string, usual int, benchmark func(b *testing.B, root string, size int)) {
	for _, size := range []int{usual, 10 * usual} {
		b.Run(fmt.Sprintf("%s=%d", unit, size), func(b *testing.B) { benchmark(b, b.TempDir(), size) })
	}
}

// writeInput writes a file below root, and returns its path.
func writeInput(b *testing.B, root, name, text string) string {
	b.Helper()
	path := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		b.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		b.Fatal(err)
	}
	return path
}

// expectCount runs a command line. The command must succeed, and print a text that many times.
func expectCount(b *testing.B, count int, text string, args ...string) {
	b.Helper()
	var out strings.Builder
	status := run(b.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	if got := strings.Count(out.String(), text); status != 0 || got != count {
		b.Fatalf("%q exits with %d, and prints %q %d times, want %d:\n%.2000s", args, status, text, got, count, out.String())
	}
}

// logOfBoots returns the system log of a node. In each boot it starts ten groups, recovers another node, and
// is reset because its disk fails.
func logOfBoots(boots int) string {
	var log strings.Builder
	at := time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	add := func(format string, args ...any) {
		at = at.Add(2 * time.Second)
		fmt.Fprintf(&log, "%s alpha %s\n", at.Format(time.RFC3339), fmt.Sprintf(format, args...))
	}
	for range boots {
		at = at.Add(time.Hour)
		add("kernel: Linux version 6.1.0-28-amd64")
		add("kernel: o2net: Connected to node beta (num 2) at 192.0.2.2:7777")
		for group := range 10 {
			add(`clinit[863]: level=info msg="group g%d: run STARTING"`, group)
			add(`clinit[863]: level=info msg="group g%d: run DONE"`, group)
		}
		for session := range 50 {
			add("sshd[%d]: Accepted publickey for root from 192.0.2.7 port 40022 ssh2", 1000+session)
		}
		add("kernel: o2net: No longer connected to node beta (num 2) at 192.0.2.2:7777")
		add("kernel: o2cb: o2dlm has evicted node 2 from domain clinit")
		add("kernel: o2dlm: Begin recovery on domain clinit for node 2")
		add("kernel: o2dlm: End recovery on domain clinit")
		for range 20 {
			add("kernel: (o2hb-4D8A593079,916,0):o2hb_bio_end_io:543 ERROR: IO Error 10")
		}
		add("kernel: (kworker/u2:1,30,0):o2hb_write_timeout:296 ERROR: Heartbeat write timeout to device sdb after 60000 milliseconds")
	}
	return log.String()
}
