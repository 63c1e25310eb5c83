// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

const sample = `<?xml version="1.0" encoding="ISO-8859-1"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
<resource-agent name="A"><shortdesc lang="de">Ger` + "\xe4" + `te & mehr</shortdesc>
<parameters>
<parameter name="device" required="1"><content type="string" default=""/></parameter>
<parameter name="disk"><deprecated><replaced-with name="device"/></deprecated><content type="string"/></parameter>
<parameter name="old"><shortdesc lang="en">Deprecated - do not use</shortdesc></parameter>
<parameter name="port" required="1"><content type="integer" default="5432"/></parameter>
<parameter name="force"><longdesc>"safe": without fuser</longdesc><content type="boolean"/></parameter>
<parameter name="fsck"><content type="boolean" default="auto"/></parameter>
<parameter name="mode"><content type="select"><option value="ro"/><option value="rw"/></content></parameter>
</parameters>
<actions><action name="start" timeout="20"/><action name="monitor" timeout="5m"/><action name="promote"/></actions>
</resource-agent>`

func printing(metadata string) string {
	return "#!/bin/sh\necho $1 >>\"$OCF_ROOT/calls\"\ncat <<'END'\n" + metadata + "\nEND\n"
}

func describe(findings conf.Findings) string {
	var lines []string
	for _, f := range findings {
		lines = append(lines, fmt.Sprintf("%s: %s; %s; %s", f.Severity, f.Found, f.Expected, f.Mend))
	}
	return strings.Join(lines, "\n")
}

func TestCheck(t *testing.T) {
	b := newBench(t, "exit 3")
	b.install("test:Disk", printing(sample), 0o755)
	b.install("test:Slow", printing(`<resource-agent><actions><action name="stop" timeout="5min"/></actions></resource-agent>`), 0o755)
	b.install("test:Replica", printing(`<resource-agent><actions><action name="promote"/><action name="monitor" role="Promoted"/></actions></resource-agent>`), 0o755)
	b.install("test:Retired", printing(`<resource-agent><shortdesc>Disks (deprecated)</shortdesc></resource-agent>`), 0o755)
	b.install("test:Silent", printing("usage"), 0o755)
	b.install("test:Text", printing(sample), 0o644)
	for words, want := range map[string]string{
		"test:Disk device=SECRET port=1 force=yes fsck=never mode=ro trace_ra=0": "",
		"test:Disk device=SECRET trace_ra=1":                                     "warning: trace_ra, with which the agent writes all its parameters",
		"test:Disk device=x force=safe":                                          "",
		"test:Slow --stop-timeout=1m":                                            "",

		"heartbeat:Filesystem":           "error: the agent heartbeat:Filesystem, which is not installed|apt install resource-agents",
		"test:disk":                      "error: |did you mean test:Disk?",
		"test:Text":                      "error: |chmod +x",
		"test:A":                         "warning: |does not implement",
		"test:Silent":                    "warning: |metadata is not valid",
		"test:Disk":                      "error: |required parameter device",
		"test:Disk device=":              "error: |required parameter device",
		"test:Disk devcie=SECRET":        "error: |did you mean device?",
		"test:Disk device=x size=SECRET": `error: the unknown parameter "size"|remove it`,
		"test:Disk device=x interval=5":  "error: |the option --interval",
		"test:Disk disk=SECRET":          "warning: the deprecated parameter disk|write device",
		"test:Disk device=x old=1":       "warning: the deprecated parameter old|meta-data",
		"test:Disk device=x port=SECRET": "warning: |a whole number",
		"test:Disk device=x force=Yes":   "warning: |true or false",
		"test:Disk device=x mode=SECRET": "warning: |one of ro, rw",
		"test:Slow":                      "warning: |--stop-timeout=300s",
		"test:Replica":                   "error: |promotable",
		"test:Retired":                   "warning: |deprecated agent",
	} {
		got := describe(Check(t.Context(), b.root, "alpha", b.parse("db:a:run,:ocf:"+words)))
		begin, part, _ := strings.Cut(want, "|")
		if got == "" != (want == "") || !strings.HasPrefix(got, begin) || !strings.Contains(got, part) || strings.Contains(got, "\n") || strings.Contains(got, "SECRET") {
			t.Errorf("%s: %s\nwant %s", words, got, want)
		}
	}
}

// TestCheckCalls: an agent is asked once, only for its metadata, and not for ever.
func TestCheckCalls(t *testing.T) {
	b := newBench(t, "sleep 3600")
	b.install("test:Disk", printing(sample), 0o755)
	findings := Check(t.Context(), b.root, "alpha", b.parse("db:a:1:ocf:test:Disk device=a\nweb:a:1:ocf:test:Disk\nweb:b:1:once:true"))
	if calls, _ := os.ReadFile(filepath.Join(b.root, "calls")); string(calls) != "meta-data\n" || len(findings) != 1 || findings[0].Line != 2 {
		t.Errorf("calls %q, findings %v", calls, findings)
	}
	if findings := Check(t.Context(), b.root, "alpha", b.parse("db:a:1:ocf:test:Absent\n:::cluster:db\n:::only:db=beta")); len(findings) > 0 {
		t.Errorf("the agent of another node's group: %v", findings)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if got := describe(Check(ctx, b.root, "alpha", b.parse("db:a:1:ocf:test:A"))); !strings.Contains(got, "does not answer in time") {
		t.Errorf("an agent that hangs: %s", got)
	}
}

// checkMetadata compares a line with any text as metadata. No finding may quote a value.
func checkMetadata(t *testing.T, text string) {
	m, err := parseMetadata([]byte(text))
	if err != nil {
		return
	}
	c := checker{metadata: m}
	for _, c.line = range (bench{T: t}).parse("db:a:1:ocf:test:A port=SECRET disk=SECRET mode=SECRET x=SECRET").Lines {
		c.compare()
	}
	if got := describe(c.findings); strings.Contains(got, "SECRET") && !strings.Contains(text, "SECRET") {
		t.Fatalf("%s\nfor %s", got, text)
	}
}

func TestDamagedMetadata(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for range 1000 {
		from := random.IntN(len(sample))
		checkMetadata(t, sample[:from]+sample[min(from+random.IntN(40), len(sample)):])
	}
}

func FuzzMetadata(f *testing.F) {
	f.Add(sample)
	f.Fuzz(checkMetadata)
}
