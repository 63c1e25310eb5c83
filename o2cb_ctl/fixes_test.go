// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// fixesTable is the table of TestFixes.
const fixesTable = "testdata/fixes.txt"

// A broken is a clean file with one mistake, and with its finding's fix done by hand.
type broken struct {
	kind string // of savedKinds
	code cluster.Code
	was  string // in the clean file
	is   string // with the mistake
	then string // as the fix says
}

func brokenFiles() []broken {
	const (
		conf, settings = "cluster.conf", "settings"
		node           = "	name = alpha\n"
		second         = node + "\nnode:\n	cluster = web\n	number = 1\n	ip_port = 7777\n	ip_address = 192.0.2.2\n	name = beta\n"
		count          = "node_count = 1"
		region         = "\nheartbeat:\n	cluster = web\n	region = 77D95EF51C0149D2823674FCC162CF8B\n"
		threshold      = "O2CB_HEARTBEAT_THRESHOLD=61"
	)
	clean := savedKinds()[0].clean
	global := strings.Replace(clean, "= local", "= global", 1)
	add := func(text string) string { return node + text }
	return []broken{
		{conf, cluster.CodeNameEmpty, "name = alpha", "name =", "name = alpha"},
		{conf, cluster.CodeNameUnsafe, "name = alpha", "name = a/lpha", "name = alpha"},
		{conf, cluster.CodeNameTooLong, "name = alpha", "name = " + strings.Repeat("a", 65), "name = " + strings.Repeat("a", 64)},
		{conf, cluster.CodeNameCharacters, "name = alpha", "name = al+pha", "name = alpha"},
		{conf, cluster.CodeNameCharacters, "name = alpha", "name = alpha.example.org", "name = alpha"},
		{conf, cluster.CodeNameStart, "name = alpha", "name = _alpha", "name = alpha"},
		{conf, cluster.CodeNumberRange, "number = 0", "number = 255", "number = 1"},
		{conf, cluster.CodePortRange, "7777", "77777", "7777"},
		{conf, cluster.CodeAddressIPv6, "192.0.2.1", "2001:db8::1", "192.0.2.1"},
		{conf, cluster.CodeAddressUnusable, "192.0.2.1", "224.0.0.1", "192.0.2.1"},
		{conf, "address-syntax", "192.0.2.1", "alpha.example.org", "192.0.2.1"},
		{conf, cluster.CodeRegionFormat, node, add(strings.ReplaceAll(region, "77D95", "zz")), add(region)},
		{conf, cluster.CodeDuplicateRegion, node, add(region + region), add(region)},
		{conf, cluster.CodeHeartbeatMode, "= local", "= lokal", "= local"},
		{conf, cluster.CodeNoRegion, clean, global, global + region},
		{conf, cluster.CodeNodeCount, count, "node_count = 2", count},
		{conf, "syntax-head", "node:", "node: alpha", "node:"},
		{conf, "syntax-attribute", "number = 0", "number 0", "number = 0"},
		{conf, "syntax-outside", "	number", "\n	number", "	number"},
		{conf, "syntax-byte", "node:", "+\nnode:", "#+\nnode:"},
		{conf, "nul", node, node + "\x00", node},
		{conf, "form", "node:", "Node:", "node:"},
		{conf, "missing-attribute", "	number = 0\n", "", "	number = 0\n"},
		{conf, "repeated-attribute", "	number = 0\n", "	number = 1\n	number = 0\n", "	number = 0\n"},
		{conf, "unknown-attribute", "	number = 0\n", "	number = 0\n	colour = red\n", "	number = 0\n"},
		{conf, "unknown-attribute", "number", "nubmer", "number"},
		{conf, "unknown-stanza", node, node + "\nrouter:\n", node},
		{conf, "unknown-cluster", "cluster = web", "cluster = wbe", "cluster = web"},
		{conf, "duplicate-cluster", "node:", "cluster:\n	name = web\n	node_count = 0\n\nnode:", "node:"},
		{conf, "number-syntax", "number = 0", "number = zero", "number = 0"},
		{conf, "number-out-of-range", "number = 0", "number = -1", "number = 0"},
		{settings, "boolean", "=true", "=yes", "=true"},
		{settings, "command-substitution", "=web", "=$(echo web)", "=web"},
		{settings, "variable-expansion", "=web", "=$CLUSTER", "=web"},
		{settings, "shell-syntax", "=web", "=web;", "=web"},
		{settings, "no-assignment", "O2CB_BOOTCLUSTER=web", "O2CB_BOOTCLUSTER web", "O2CB_BOOTCLUSTER=web"},
		{settings, "no-assignment", "O2CB_BOOTCLUSTER", "start\nO2CB_BOOTCLUSTER", "#start\nO2CB_BOOTCLUSTER"},
		{settings, "nul", "=web", "=w\x00eb", "=web"},
		{settings, "form", "=web", " = web", "=web"},
		{settings, "repeated-variable", threshold, threshold + "\n" + threshold, threshold},
		{settings, "unknown-variable", "O2CB_BOOTCLUSTER", "O2CB_BOOT_CLUSTER", "O2CB_BOOTCLUSTER"},
		{settings, "stack", "=web", "=web\nO2CB_STACK=o2cbx", "=web\nO2CB_STACK=o2cb"},
		{settings, "number-syntax", "=61", "=061", "=61"},
		{settings, cluster.CodeTimingRange, "=61", "=2", "=31"},
		{settings, cluster.CodeTimingLow, "=61", "=5", "=31"},
		{settings, cluster.CodeFenceMethod, threshold, threshold + "\nO2CB_FENCE_METHOD=crash", threshold + "\nO2CB_FENCE_METHOD=reset"},
		{settings, cluster.CodeKeepaliveIdle, threshold, threshold + "\nO2CB_KEEPALIVE_DELAY_MS=30000", threshold + "\nO2CB_KEEPALIVE_DELAY_MS=3000\nO2CB_IDLE_TIMEOUT_MS=30000"},
		{conf, cluster.CodeDuplicateName, node, strings.Replace(second, "beta", "alpha", 1), second},
		{conf, cluster.CodeDuplicateNumber, node, strings.Replace(second, "number = 1", "number = 0", 1), second},
		{conf, cluster.CodeDuplicateAddr, node, strings.Replace(second, "192.0.2.2", "192.0.2.1", 1), second},
		{conf, cluster.CodeAddressLoopback, node, strings.Replace(second, "192.0.2.2", "127.0.0.1", 1), second},
	}
}

// notPlayed are limits of size, what a file cannot show, and the rules on answer files, which
// are typed again.
var notPlayed = []cluster.Code{"file-too-large", "too-many-nodes", "too-many-regions", "address-invalid", "syntax-cr",
	"syntax", "unknown-key", "type", "answer"}

// TestFixes does what each finding offers as its fix: then there is none. Each rule has its line.
func TestFixes(t *testing.T) {
	var table strings.Builder
	played := map[cluster.Code]bool{}
	for _, b := range brokenFiles() {
		kind := savedKinds()[slices.IndexFunc(savedKinds(), func(k savedKind) bool { return k.name == b.kind })]
		edit := func(text string) cluster.Findings {
			whole := strings.Replace(kind.clean, b.was, text, 1)
			if strings.Contains(text, "name = beta") || strings.Count(text, "node:") > 0 && strings.Contains(text, "192.0.2.2") {
				whole = strings.Replace(whole, "node_count = 1", "node_count = 2", 1)
			}
			_, findings := kind.read(whole)
			return findings
		}
		findings := edit(b.is)
		if len(findings) != 1 || findings[0].Code != b.code {
			t.Errorf("%q for %q: %v, want one finding, %s", b.is, b.was, findings, b.code)
			continue
		}
		f := findings[0]
		played[b.code] = true
		fmt.Fprintf(&table, "%s %s: %s\n  fix: %s\n", b.kind, f.Code, cli.Visible(f.Found), cli.Visible(f.Mend))
		if rest := edit(b.then); len(rest) > 0 {
			t.Errorf("%s: with %q followed, %q for %q: %v", f.Code, f.Mend, b.then, b.is, rest)
		}
	}
	compareTable(t, fixesTable, table.String())

	for _, file := range []string{"cluster/violation.go", "cluster/timing_rules.go", "conf/finding.go", "settings/finding.go"} {
		source, err := os.ReadFile("../libo2cb/" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, rule := range regexp.MustCompile(`Code += "([-a-z0-9]+)"`).FindAllStringSubmatch(string(source), -1) {
			if code := cluster.Code(rule[1]); !played[code] && !slices.Contains(notPlayed, code) {
				t.Errorf("%s: nothing plays the fix of %s", file, code)
			}
		}
	}
}
