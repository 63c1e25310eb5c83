// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// TestWitnessOffer: only the yes of a person sets a known connection. Where no answer is typed, a question would
// consume the name of the disk.
func TestWitnessOffer(t *testing.T) {
	const unset, set = "O2CB_KNOWN_CONNECTIONS=\n", "O2CB_KNOWN_CONNECTIONS=192.0.2.254\n"
	for name, c := range map[string]struct {
		answer  string
		prepare func(*script)
	}{
		"accepted": {"y\n", func(*script) {}},
		"refused":  {"\n", func(*script) {}},
		"interrupted": {"y\n", func(s *script) {
			s.facts["alpha"].Settings, s.answers["look-clinit"] = set, machine.Clinit{Table: machine.EmptyTable}
		}},
		"--yes":                  {"", func(s *script) { s.Yes = true }},
		"--erase":                {"", func(s *script) { s.r.erase = s.r.disk }},
		"an existing cluster":    {"", func(s *script) { s.facts["beta"].Boots = s.r.cluster }},
		"different gateways":     {"", func(s *script) { s.answers["find-gateways beta"] = []string{"192.0.2.253"} }},
		"a node is the gateway":  {"", func(s *script) { s.answers["find-gateways"] = []string{"192.0.2.2"} }},
		"a table that is unused": {"", func(s *script) { s.answers["look-clinit beta"] = machine.Clinit{Table: ":::boot:db=run\n"} }},
		"other connections":      {"", func(s *script) { s.facts["alpha"].Settings = "O2CB_KNOWN_CONNECTIONS=192.0.2.9\n" }},
		"a short idle timeout":   {"", func(s *script) { s.facts["alpha"].Settings += "O2CB_IDLE_TIMEOUT_MS=5000\n" }},
	} {
		s := newScript(t)
		screen := terminal(t, c.answer+"/dev/sdb1\n\n")
		s.Std.In, s.Std.Err = screen, screen
		s.facts["alpha"].Settings, s.answers["find-gateways"] = unset, []string{"192.0.2.254"}
		c.prepare(s)
		if err := s.init(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, &s.out)
		}
		if offered := strings.Contains(s.out.String(), "only alpha continues"); offered != (c.answer != "") {
			t.Errorf("%s: the output is\n%s", name, &s.out)
		}
		for _, step := range []string{"start-witness alpha", "start-witness beta", "start beta"} {
			if strings.Contains(s.questions[step], "192.0.2.254") != (c.answer == "y\n") {
				t.Errorf("%s: %s got %q", name, step, s.questions[step])
			}
		}
	}
}
