// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// TestOutcomes covers a machine without a cluster. owner.TestAnswers has each verb in each state of a cluster.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	const (
		mail  = "mail:a:run,:respawn:exec sleep 1000\n"
		db    = "db:a:run,:respawn:exec sleep 1000\n"
		wrong = "web:a:run,:respwan:true\n"
	)
	dir, typed := serve(t, mail+db)
	path := filepath.Join(dir, "cltab")
	for _, c := range []struct {
		table, words string
		status       int
		says         string // the start of standard error; "": it is empty
	}{
		{mail + db, "--wait start db", 0, ""},
		{mail + db, "--wait start mail", 0, ""},
		{mail + db, "--wait restart mail", 0, "clinit: group mail was restarted\n"},
		{mail + db + wrong, "--wait stop mail", 1, "clinit: group mail has stopped, despite the errors below\n" +
			"clinit: TABLE was not loaded, and the last valid table stays in use; correct it, and then type: clinit\nTABLE:3:"},
		{mail, "--wait start mail", 0, "clinit: the changes in TABLE were applied on this node: group db stops\n" +
			"clinit: group mail has reached level run\n"},
		{mail + "# a comment\n", "stop nobody", 1, "clinit: the changes in TABLE were applied on this node\nclinit: no such group"},
		{mail + "# a comment\n", "", 0, "clinit: TABLE has no changes to apply\n"},
		{mail + "# a comment\n", "--wait -k", 0, "clinit: the groups on this node have stopped, and the daemon has ended\n"},
	} {
		if err := os.WriteFile(path, []byte(c.table), 0o644); err != nil {
			t.Fatal(err)
		}
		status, out, errs := typed(strings.Fields(c.words)...)
		want := strings.ReplaceAll(c.says, "TABLE", path)
		if status != c.status || out != "" || !strings.HasPrefix(errs, want) || want == "" && errs != "" {
			t.Errorf("clinit %s: status %d, %q and %q; want %d and %q", c.words, status, out, errs, c.status, want)
		}
	}
}

// TestUnconfirmedMove: a daemon that was killed a moment ago looks healthy, but does not begin the move.
func TestUnconfirmedMove(t *testing.T) {
	web := clinit.GroupReport{GroupStatus: status("web", "", clinit.Configured), Node: "node1",
		Cluster: &clinit.ClusterReport{Node: "node1", There: "run DONE", Wanted: "run"}}
	var errs strings.Builder
	c := newCall(cli.Streams{Err: &errs})
	c.config.Dir = reported(t, web)
	c.config.Table = filepath.Join(c.config.Dir, "cltab")
	synctest.Test(t, func(t *testing.T) { c.reportMove(t.Context(), c.readReport(t.Context()), "web", "node0") })
	if !strings.Contains(errs.String(), "node1 has not confirmed the move of group web") {
		t.Errorf("got %q", errs.String())
	}
}

// TestNoOwner: no command claims to have started, stopped or moved a group that no node can run.
func TestNoOwner(t *testing.T) {
	db := clinit.GroupReport{GroupStatus: status("db", "", clinit.Configured), Cluster: &clinit.ClusterReport{Wanted: "run"}}
	idle := clinit.GroupReport{GroupStatus: status("idle", "", clinit.Configured), Cluster: &clinit.ClusterReport{}}
	report := clinit.Report{Groups: []clinit.GroupReport{db, idle}, Cluster: &clinit.Membership{Here: []string{"node0"}, Drained: []string{"node0"}}}
	var errs strings.Builder
	c := newCall(cli.Streams{Err: &errs})
	c.config.Table = filepath.Join(t.TempDir(), "cltab")
	c.reportMove(t.Context(), report, "idle", "node1")
	for want, got := range map[string]string{
		"each node that is present is drained": whyPending(report, "db", "run"),
		"nothing has stopped":                  describeRestart(report, "db"),
		"nothing has moved":                    errs.String(),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFrozenAtItsLevel(t *testing.T) {
	web := clinit.GroupReport{GroupStatus: status("web", "", clinit.Configured), Node: "node1",
		Cluster: &clinit.ClusterReport{Node: "node1", There: "run DONE", Wanted: "run", Frozen: true}}
	report := clinit.Report{Groups: []clinit.GroupReport{web}, Cluster: &clinit.Membership{Here: []string{"node0", "node1"}}}
	if start, stop := whyPending(report, "web", "run"), whyPending(report, "web", "stop"); start != "" || !strings.Contains(stop, "clinit thaw web") {
		t.Errorf("the start waits for %q, and the stop for %q", start, stop)
	}
}
