// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// TestServiceVerbs: a verb for a service fails, and names clinit's command instead of one for the whole node.
func TestServiceVerbs(t *testing.T) {
	for words, want := range map[string]string{
		"stop site":           "clinit stop site",
		"stop --verbose site": "clinit stop site",
		"down site":           "clinit stop site",
		"disable site":        "clinit stop site",
		"start site":          "clinit start site",
		"restart site":        "clinit restart site",
		"reload site":         "clinit restart site",
		"logs site":           "clinit logs site",
		"history site":        "clinit logs site",
		"status site":         "clinit status site",
		"move site beta":      "clinit move site beta",
		"resource move site":  "clinit move site",
		"move":                "clinit move NAME",
		"drain":               "clinit drain",
		"add":                 "clinit add NAME",
		"freeze site":         "clinit freeze site",
		"node standby beta":   "clinit drain beta",
		"node list":           "o2cb_ctl status",
		"node frob":           "one of add, remove",
		"add node gamma":      "o2cb_ctl node add gamma",
		"stop":                "clinit stop NAME; for this whole node, type: o2cb_ctl offline",
		"stop cluster":        "o2cb_ctl offline",
	} {
		var out, errs strings.Builder
		status := runVerbs(t.Context(), append(strings.Fields(words), "--root", t.TempDir()), cli.Streams{Out: &out, Err: &errs})
		rest, found := strings.CutSuffix(errs.String(), want+"\n")
		if status != 1 || !found || out.Len() > 0 || strings.Contains(rest, "o2cb_ctl offline") || strings.Contains(rest, "o2cb_ctl service") {
			t.Errorf("o2cb_ctl %s: status %d, want 1 and %q\n%s%s", words, status, want, &out, &errs)
		}
	}
}
