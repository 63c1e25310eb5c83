// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"strings"
	"testing"
)

const three = "web:a:run,:once:true\ndb:a:run,:once:true\nfs:a:run,:once:true\nlocal:a:run,:once:true\n:::cluster:web,db,fs\n"

// TestWith: the group that chooses the node may only choose one that suits all the others.
func TestWith(t *testing.T) {
	table, findings := Parse("cltab", three+":::with:web=db\n:::with:db=fs\n:::only:web=a,b\n:::only:db=B,c\n")
	if len(findings) > 0 || table.Policy("web").With != "db" || len(table.Policy("fs").Only) != 1 || !table.Policy("fs").Allows("b") {
		t.Errorf("%v; %+v, %+v", findings, table.Policy("web"), table.Policy("fs"))
	}
	for settings, want := range map[string]string{
		":::with:web=webb":                              "write the name of a group",
		":::with:web=local":                             ":::cluster:local",
		":::with:web=db,fs":                             "chain",
		":::with:web=db\n:::with:web=fs":                "chain",
		":::with:web=web":                               "follow each other",
		":::with:web=db\n:::with:db=web":                "follow each other",
		":::with:web=db\n:::conflicts:db,web":           "conflicts keeps apart",
		":::with:web=db\n:::only:web=a\n:::only:db=b\n": "only keeps apart",
		":::onyl:web=a":                                 "mean only",
		":::only:Web=a":                                 "write web",
		":::only:web=":                                  "GROUP=NODE,NODE",
	} {
		if _, findings := Parse("cltab", three+settings); len(findings.Errors()) != 1 || !strings.Contains(findings[0].Found+findings[0].Mend, want) {
			t.Errorf("%q: %+v, want an error with %q", settings, findings, want)
		}
	}
}

func TestIgnoredSettings(t *testing.T) {
	for _, settings := range []string{":::colocation:web=db", ":::with:web=db\n:::prefer:web=a", ":::prefer:db=a\n:::with:web=db\n:::only:web=b"} {
		if _, findings := Parse("cltab", three+settings); len(findings) != 1 || len(findings.Warnings()) != 1 {
			t.Errorf("%q: %v, want a warning", settings, findings)
		}
	}
}
