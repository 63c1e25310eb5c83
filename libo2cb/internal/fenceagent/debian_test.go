// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// debiansAgents returns the metadata of Debian's agents, which tests/packages has kept. tests/harness/power/device runs these
// tests again, because the unit tests do not wait for the download.
func debiansAgents(t *testing.T) map[string]*metadata {
	const cache = "../../../.cache/fence"
	if _, err := os.Stat(cache + "/.unpacked"); err != nil {
		t.Skip("needs Debian's fence agents: make packages")
	}
	paths, err := filepath.Glob(cache + "/metadata/*")
	must(t, err)
	agents := map[string]*metadata{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		must(t, err)
		if agents[filepath.Base(path)], err = parseMetadata(string(text)); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
	}
	if len(agents) < 50 {
		t.Fatalf("only %d agents in %s", len(agents), cache)
	}
	return agents
}

// Each agent is accepted with its required parameters, or is refused and named in the manual.
func TestDebiansAgents(t *testing.T) {
	page, err := os.ReadFile("../../../docs/man/o2cb-fence.5.md")
	must(t, err)
	_, refused, _ := strings.Cut(string(page), "These agents are refused")
	refused, _, _ = strings.Cut(refused, "These parameters are refused")
	for name, m := range debiansAgents(t) {
		text := "agent=" + name + "\n"
		for _, p := range m.Parameters {
			switch {
			case p.Name == "method":
				text += "method=onoff\n"
			case p.Name == "ip", isSet(p.Required) && !isSet(p.Deprecated) && p.Content.Default == "" && p.Name != "action":
				text += p.Name + "=1\n"
			}
		}
		d, err := parse(name, text)
		must(t, err)
		if _, err := d.match(m); (err != nil) != strings.Contains(refused, "**"+name+"**") {
			t.Errorf("%s: the manual differs from the result: %v", name, err)
		}
	}
}

func TestDebiansAgentsTakeTheExamples(t *testing.T) {
	agents := debiansAgents(t)
	page, err := os.ReadFile("../../../docs/man/o2cb-fence.5.md")
	must(t, err)
	examples := slices.DeleteFunc(strings.Split(string(page), "```\n"), func(part string) bool { return !strings.HasPrefix(part, "agent=") })
	if len(examples) == 0 {
		t.Fatal("the manual has no examples")
	}
	for _, example := range examples {
		d, err := parse("example", example)
		must(t, err)
		if agents[d.Agent] == nil {
			t.Fatalf("Debian has no %s", d.Agent)
		}
		_, err = d.match(agents[d.Agent])
		wantError(t, err, "")
	}
}
