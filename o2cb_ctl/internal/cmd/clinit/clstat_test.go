// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// reported returns a folder with the report of a daemon.
func reported(t testing.TB, groups ...clinit.GroupReport) string {
	t.Helper()
	dir := t.TempDir()
	text, err := json.Marshal(clinit.Report{Version: 1, Time: time.Now(), Pid: os.Getpid(), Table: "/etc/cltab", Groups: groups})
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "report.json"), text, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func status(name, level string, state clinit.State) clinit.GroupStatus {
	return clinit.GroupStatus{Name: name, Level: level, State: state}
}

// TestStat: the output of clstat for cluster groups, and its exit status.
func TestStat(t *testing.T) {
	story := []clinit.Event{{Time: time.Date(2030, 1, 2, 3, 4, 5, 0, time.Local), What: "node1 has it"}}
	elsewhere := clinit.GroupReport{GroupStatus: status("web", "", clinit.Configured),
		Cluster: &clinit.ClusterReport{Node: "node1", There: "run DONE", NotHere: "this node is drained: clinit undrain node0", Story: story}}
	leaving := clinit.GroupReport{GroupStatus: status("disk", "run", clinit.Halting), Cluster: &clinit.ClusterReport{Node: "node0", State: "leaving", Why: "it was told to move"}}
	nowhere := clinit.GroupReport{GroupStatus: status("db", "", clinit.Waiting), Waits: "no node runs it", Nowhere: true, Cluster: &clinit.ClusterReport{}}
	stuck := clinit.GroupReport{GroupStatus: status("mail", "stop", clinit.Stuck), Wanted: "stop", Waits: "the stop line address ended with status 1"}
	failover := &clinit.Failover{From: "node2", Why: "node2 has died", Time: story[0].Time}
	toStop := clinit.GroupReport{GroupStatus: status("web", "", clinit.Configured),
		Cluster: &clinit.ClusterReport{Node: "node1", There: "run DONE", Wanted: "stop", Failover: failover}}
	for _, c := range []struct {
		group  clinit.GroupReport
		status int
		want   []string
	}{
		{elsewhere, 0, []string{"healthy\n", "web    -      CONFIGURED  running on node1\n", "not here: this node is drained", "2030-01-02 03:04:05 node1 has it"}},
		{toStop, 0, []string{"running on node1, stop requested\n", "failover from node2 at 2030-01-02 03:04:05: node2 has died\n"}},
		{leaving, 1, []string{"HALTING  stopping on node0\n  leaving: it was told to move\n"}},
		{nowhere, 2, []string{"down\n", "group db is waiting: no node runs it"}},
		{stuck, 2, []string{"down\n", "group mail is stuck: the stop line address ended with status 1"}},
	} {
		var out, errs strings.Builder
		got := Stat(t.Context(), []string{"--why", "--dir", reported(t, c.group)}, cli.Streams{Out: &out, Err: &errs})
		if got != c.status || errs.Len() > 0 {
			t.Errorf("%s: status %d, want %d; %s", c.group.Name, got, c.status, errs.String())
		}
		for _, want := range c.want {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s: no %q in\n%s", c.group.Name, want, out.String())
			}
		}
	}
}

// BenchmarkStat is clstat with 20 groups, without the start of the program.
func BenchmarkStat(b *testing.B) {
	var all []clinit.GroupReport
	for i := range 20 {
		all = append(all, clinit.GroupReport{GroupStatus: status(fmt.Sprint("g", i), "run", clinit.Done), Wanted: "run",
			Cluster: &clinit.ClusterReport{Node: "node0", Story: make([]clinit.Event, 10)}})
	}
	dir := reported(b, all...)
	for b.Loop() {
		if got := Stat(b.Context(), []string{"--dir", dir}, cli.Streams{Out: new(strings.Builder), Err: new(strings.Builder)}); got != 0 {
			b.Fatal(got)
		}
	}
}
