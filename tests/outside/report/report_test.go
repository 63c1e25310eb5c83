// SPDX-License-Identifier: Apache-2.0

package report

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// TestWrite: a saved record gives the same table again, and the timeline is valid XML.
func TestWrite(t *testing.T) {
	c := &history.Case{Fault: "cut<&", Disk: "plain", Nodes: []string{"alpha"}, End: 32 * time.Second, Stored: map[string][]string{history.DB: {"1"}}, Events: []history.Event{
		{At: time.Second, Kind: history.Ack, Subject: history.DB, Text: "1"},
		{At: 31 * time.Second, Kind: history.Ack, Subject: history.DB, Text: "2"},
	}}
	known := history.Known{{Name: "slow", Always: []string{"*/*/answer/*", "*/*/rec*/*"}}}
	folder := t.TempDir()
	if err := Write(folder, []history.Verdict{known.Judge(c)}); err != nil {
		t.Fatal(err)
	}
	saved, err := Read(filepath.Join(folder, "case-001-plain-cut<&.json"))
	if err != nil {
		t.Fatal(err)
	}
	const row = "| cut<& | plain | 2 | 1 | 30 s | no end | no end | no end | FAILS: writes/db |\n"
	if table := Table([]history.Verdict{known.Judge(saved)}); !strings.HasSuffix(table, row) {
		t.Errorf("the table is\n%swant the row\n%s", table, row)
	}
	svg, err := os.ReadFile(filepath.Join(folder, TimelineFile))
	if err != nil {
		t.Fatal(err)
	}
	var picture struct {
		Text []string `xml:"text"`
	}
	if err := xml.Unmarshal(svg, &picture); err != nil || !strings.Contains(strings.Join(picture.Text, "\n"), "cut<&, plain\nFAILS: writes/db") {
		t.Errorf("the timeline has the texts %q, %v", picture.Text, err)
	}

	notes := filepath.Join(folder, "case-notes.txt")
	if err := os.WriteFile(notes, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := reset(folder); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(filepath.Join(folder, "*")); len(left) != 1 || left[0] != notes {
		t.Errorf("reset has left %q, want only %s", left, notes)
	}
}
