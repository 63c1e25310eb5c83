// SPDX-License-Identifier: Apache-2.0

package inquiry

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// A report filters what a node of any version answers, also an answer that was cut short.
func TestReportFilters(t *testing.T) {
	filters := map[string]func([]byte) []byte{}
	for _, p := range reportFiles("beta") {
		filters[p.name] = p.filter
	}
	for _, c := range []struct{ file, answer, kept string }{
		{"groups.json", `{"reasons": ["group web is FAILED: check:ask has failed 3 times: SECRET"],
			"mistakes": [{"line": 3, "code": "cltab-value", "found": "\"web=SECRET\" for check", "fix": "write SECRET"}],
			"groups": [{"cause": "check:ask failed 3 times: SECRET", "lines": [{"output": "SECRET"}],
				"cluster": {"story": [{"what": "it is restarted: check:ask failed 3 times: \"SECRET\""}]}}]}`, `"code": "cltab-value"`},
		{"groups.json", `{"groups": [{"lines": [{"output": "SECRET`, "incomplete"},
		{"groups.json", "clstat: clinit does not run\n", "does not run"},
		{"why.json", `{"summary": "beta was reset: check:ask failed 3 times: SECRET"}`, "beta was reset"},
		{"history.json", `{"journal": "clinit[1]: SECRET`, "incomplete"},
	} {
		got := filters[c.file]([]byte(c.answer))
		if strings.Contains(string(got), "SECRET") || !strings.Contains(string(got), c.kept) || json.Valid(got) != json.Valid([]byte(c.answer)) {
			t.Errorf("%s is %s", c.file, got)
		}
	}
}

func TestRedactSettings(t *testing.T) {
	got := string(redactSettings([]byte("o2cb:O2CB_NOTIFY=chat/secret\no2cb:O2CB_WEBHOOK='https://chat/secret'\no2cb:O2CB_NODE=alpha\n")))
	if strings.Contains(got, "secret") || !strings.Contains(got, "O2CB_NOTIFY=") || !strings.Contains(got, "O2CB_NODE=alpha") {
		t.Error(got)
	}
}

// TestProblemsOfGroups: the output of a line does not reach a support report through status or doctor.
func TestProblemsOfGroups(t *testing.T) {
	text, err := json.MarshalIndent([]doctor.Result{
		{Check: "groups", State: doctor.Error, Found: `line db failed: password "geheim" is wrong`},
		{Check: "volumes", State: doctor.Warning, Found: "/srv is not mounted"},
	}, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range reportFiles("alpha") {
		if p.name != "status.json" && p.name != "doctor.json" {
			continue
		}
		if got := p.filter(text); !json.Valid(got) || strings.Contains(string(got), "geheim") || !strings.Contains(string(got), "/srv is not mounted") {
			t.Errorf("%s: %s", p.name, got)
		}
	}
}

func TestRedactKernel(t *testing.T) {
	for _, parameter := range []string{
		"rd.iscsi.password=SECRET", "rd.iscsi.in.password=SECRET", `ISCSI_PASSWORD="SECRET SECRET"`,
		"netroot=iscsi:user:SECRET:back:SECRET@SECRET@192.0.2.9::3260::iqn.2027-01.org.example:a", "root=cifs://user:SECRET@gamma/root",
	} {
		line := "Kernel command line: ro " + parameter + " elfcorehdr=0x1"
		quoted, _ := json.Marshal(line)
		for _, got := range [][]byte{redactKernel([]byte(line)), redactMessages(quoted), redactKernelString(quoted)} {
			if text := string(got); strings.Contains(text, "SECRET") || !strings.Contains(text, " elfcorehdr=0x1") {
				t.Errorf("got %s", text)
			}
		}
	}
}

// The filter must match the JSON that doctor and status really print.
func TestRedactProblems(t *testing.T) {
	text, _ := json.MarshalIndent([]doctor.Result{
		{Check: "groups", State: doctor.Warning, Code: "check-failed", Subject: `web:"a"`, Found: "SECRET"},
		{Check: "groups", State: doctor.Warning, Found: "SECRET"},
		{Check: "kernel", State: doctor.Warning, Found: "kept"},
	}, "", "  ")
	if got := string(redactProblems(text)); strings.Contains(got, "SECRET") || !strings.Contains(got, "kept") {
		t.Errorf("got %s", got)
	}
}
