// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

func TestRedact(t *testing.T) {
	for message, want := range map[string]string{
		`/etc/cltab:4:1: error: 4 of 5 fields in "web:dump:once:dump -pSECRET"; expected a; fix: b [cltab-fields]`: "/etc/cltab:4:1: error [cltab-fields]",
		`/etc/cltab:4:1: warning: the unknown setting "SECRET [nul]"; expected a; fix: this line was cu`:           "/etc/cltab:4:1: warning (omitted)",
		`/etc/cltab:2 has the unknown setting "cluster -p\"SECRET": write :::cluster:web`:                          "/etc/cltab:2 has the unknown setting (omitted): write :::cluster:web",
		"group web leaves this node: it has failed here, because check:ask failed 3 times: SECRET":                 "group web leaves this node: it has failed here, because check:ask failed 3 times: (omitted)",
		"group web is CHECKING: check:ask has not passed yet: SECRET":                                              "group web is CHECKING: check:ask has not passed yet: (omitted)",
		"check:ask-2 has failed: status 1: SECRET":                                                                 "check:ask-2 has failed: (omitted)",
		"the hook for group web, DONE: exit status 1: one\nSECRET\n":                                               "the hook for group web, DONE: exit status 1: (omitted)",
		"it leaves this node: line a ended with status 1: SECRET, after 3 restarts":                                "it leaves this node: line a ended with status 1: (omitted)",
		"line db ended with status 1 (generic error): SECRET":                                                      "line db ended with status 1 (generic error): (omitted)",
		"line a ends again and again: SECRET":                                                                      "line a ends again and again: (omitted)",
		"line a failed: SECRET":                                                                                    "line a failed: (omitted)",

		// These stay as they are.
		"line a ended with status 1: clinit clear web":                                          "",
		"the hook for group web, DONE: exit status 1":                                           "",
		"group web is restarted: check:http failed 3 times: 503 Service Unavailable":            "",
		"check:tcp has failed 2 times: dial tcp 127.0.0.1:80: connect: connection refused":      "",
		"the last time because check:ask failed 3 times: status 7: clinit clear web":            "",
		"/etc/cltab:4:1: error [cltab-fields]; for details type: clinit check":                  "",
		`/etc/ocfs2/cluster.conf:2:1: error: "nmae"; expected name; fix: b [attribute-unknown]`: "",
	} {
		if want == "" {
			want = message
		}
		if got := Redact(message); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// checkRedacted fails if a finding about a line, or the output of a check, keeps the word SECRET.
func checkRedacted(t *testing.T, line string) {
	t.Helper()
	_, findings := cltab.Parse("/etc/cltab", "web:a:run:once:true\n"+line)
	messages := []string{"check:ask failed 3 times: " + line, "the hook for group web, DONE: signal: killed: " + line}
	for _, f := range findings {
		messages = append(messages, f.String())
	}
	for _, message := range messages {
		if got := Redact(message); strings.Contains(got, "-pSECRET") {
			t.Errorf("%q becomes %q", message, got)
		}
	}
}

// No error in a line, whichever it is, carries a password through.
func TestRedactAnyFinding(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{":", ":::", "web", "=", " ", "check", "cluster", "once", "unit:", "-pSECRET", "-pSECRET", " [nul]", `"`, ":1:1: error: ", ","}
	for range 5000 {
		var line strings.Builder
		for range random.IntN(12) {
			line.WriteString(pieces[random.IntN(len(pieces))])
		}
		checkRedacted(t, line.String())
	}
}

func FuzzRedact(f *testing.F) {
	f.Add(":::check:web=", " ping")
	f.Fuzz(func(t *testing.T, before, after string) { checkRedacted(t, before+"-pSECRET"+after) })
}
