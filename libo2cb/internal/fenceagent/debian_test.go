// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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
		if err := matchText(t, m, minimalFile(name, m)); (err != nil) != strings.Contains(refused, "**"+name+"**") {
			t.Errorf("%s: the manual differs from the result: %v", name, err)
		}
	}
}

// The advice for a name of Pacemaker leads to a file that the agent's check accepts.
func TestDebiansAgentsTakeTheAdvice(t *testing.T) {
	advice := regexp.MustCompile(`name the machine with (\w+)= or a delay with delay=`)
	for name, m := range debiansAgents(t) {
		text := minimalFile(name, m)
		if matchText(t, m, text) != nil {
			continue
		}
		found := advice.FindStringSubmatch(fmt.Sprint(matchText(t, m, text+"pcmk_host_list=beta\n")))
		if found == nil {
			t.Fatalf("%s: no advice", name)
		}
		if !strings.Contains(text, "\n"+found[1]+"=") {
			text += found[1] + "=1\n"
		}
		if err := matchText(t, m, text+"delay=5\n"); err != nil {
			t.Error(err)
		}
	}
}

// tests/cluster/agents runs the other examples. This agent would contact Amazon.
func TestDebiansAgentsTakeTheCloudExample(t *testing.T) {
	m := debiansAgents(t)["fence_aws"]
	page, err := os.ReadFile("../../../docs/man/o2cb-fence.5.md")
	must(t, err)
	example := regexp.MustCompile("agent=fence_aws\n[^`]*").Find(page)
	if m == nil || example == nil {
		t.Fatal("Debian or the manual has no fence_aws")
	}
	must(t, matchText(t, m, string(example)))
}

// minimalFile returns a file with the parameters that an agent requires.
func minimalFile(name string, m *metadata) string {
	text := "agent=" + name + "\n"
	for _, p := range m.Parameters {
		switch {
		case p.Name == "method":
			text += "method=onoff\n"
		case p.Name == "ip", isSet(p.Required) && !isSet(p.Deprecated) && p.Content.Default == "" && p.Name != "action":
			text += p.Name + "=1\n"
		}
	}
	return text
}

func matchText(t *testing.T, m *metadata, text string) error {
	d, err := parse(m.Name, text)
	must(t, err)
	_, err = d.match("", m)
	return err
}
