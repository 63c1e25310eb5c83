// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"reflect"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
)

// TestLocalDataHealth: a group with local data is degraded and not down, on its node and on the others.
func TestLocalDataHealth(t *testing.T) {
	const line = "db:disposable:run,:off:/var/lib/db"
	owner := GroupReport{
		GroupStatus: GroupStatus{"db", "run", Done},
		Node:        "alpha",
		Cluster:     &ClusterReport{Node: "alpha", Wanted: "run", Standby: []string{"beta"}},
		LocalData:   &LocalData{Folders: []string{"/var/lib/db"}, Confirmation: line},
	}
	d := &daemon{}
	d.node = "alpha"
	trouble := d.problemsToPublish(Report{Groups: []GroupReport{owner}})["db"]
	standby := GroupReport{
		GroupStatus: GroupStatus{Name: "db", State: Configured},
		Cluster: &ClusterReport{Node: "alpha", Wanted: "run", There: trouble.Status,
			Problems: trouble.Why, Codes: trouble.Codes, Subjects: trouble.Subjects, Down: trouble.Down},
	}
	for _, g := range []GroupReport{owner, standby} {
		all := Report{Groups: []GroupReport{g}}.Problems()
		if len(all) != 1 || all[0].Code != problemcode.LocalData || all[0].Health != Degraded ||
			!strings.Contains(all[0].Text, line) || g.Summary() != "running" {
			t.Errorf("the group is %s, with %+v", g.Summary(), all)
		}
	}
}

// What is known about local data outlives a restart of all nodes.
func TestLocalDataIsSaved(t *testing.T) {
	d := newDaemon(Config{Dir: t.TempDir()})
	want := map[string]member.LocalData{"db": {Origin: "alpha"}, "shop": {Origin: "beta", Folders: []string{"/var/lib/my shop"}}}
	d.saveLocalData(want)
	if got := newDaemon(Config{Dir: d.Dir}).loadLocalData(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v", got)
	}
}
