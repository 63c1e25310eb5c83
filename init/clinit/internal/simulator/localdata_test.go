// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
)

const confirmation = "g1:disposable:run,:off:/var/lib/shop"

// findData gives a node the result of a search for the local data of g1.
func (a *admin) findData(i int, conclusive bool, folders ...string) {
	a.inLoop(i, func(d *daemon) { d.placement.SetLocalData("g1", folders, conclusive) })
	a.pass(a.t, 5*time.Second)
}

// No planned action takes g0 away from the data of g1, which runs with it, until the data is confirmed or moved.
func TestLocalDataStays(t *testing.T) {
	ends := map[string]func(*admin){
		"confirmed": func(a *admin) {
			a.install(0, a.table+confirmation+"\n")
			a.install(1, a.table+confirmation+"\n")
		},
		"moved": func(a *admin) { a.findData(0, true) },
	}
	for how, end := range ends {
		for action, try := range plannedActions {
			if strings.HasPrefix(action, "restart") {
				continue
			}
			t.Run(how+"/"+action, func(t *testing.T) {
				a, release := afterDrain(t, map[string]string{"failback": ":::failback:g0=yes\n"}[action])
				a.findData(0, true, "/var/lib/shop")
				// Neither a search that has failed nor a new daemon ends the refusal.
				a.findData(0, false)
				a.killDaemon(&a.nodes[0], time.Second)
				a.pass(t, time.Minute)
				release()
				refusals := []error{a.nodes[1].daemon.placement.MayLeaveData("node0")}
				if action != "failback" {
					refusals = append(refusals, try(a))
				}
				for _, err := range refusals {
					if _, is := errors.AsType[*placement.LocalDataError](err); !is || !strings.Contains(err.Error(), confirmation) {
						t.Errorf("the refusal is: %v", err)
					}
				}
				if a.pass(t, longestMove); a.runs(0) != 0 {
					t.Fatalf("the groups run on %q", a.starts())
				}
				end(a)
				a.pass(t, time.Minute)
				if err := try(a); err != nil {
					t.Fatal(err)
				}
				if a.pass(t, longestMove); a.runs(0) != 1 {
					t.Errorf("the groups run on %q", a.starts())
				}
			})
		}
	}
}

// A group with local data fails over. It may then return to that data, but not move on to its second copy or a third.
func TestMoveBackToData(t *testing.T) {
	a := newAdmin(t, 1, 3, ":::with:g1=g0\n")
	a.pass(t, time.Minute)
	a.moveTo(0, 0, 0)
	a.findData(0, true, "/var/lib/shop")
	a.powerOff(0, "* a power cut", 3*time.Minute)
	a.pass(t, 10*time.Minute)
	second := a.runs(1)
	if second <= 0 {
		t.Fatalf("the groups run on %q", a.starts())
	}
	a.findData(second, true, "/var/lib/shop")
	for i := range a.nodes {
		p := a.nodes[i].daemon.placement
		for _, err := range []error{p.MayMove("g0", nodeNames[3-second]), p.MayMove("g0", ""), p.MayLeaveData(nodeNames[second])} {
			if !strings.Contains(fmt.Sprint(err), "clinit move g0 node0") {
				t.Errorf("on node%d, the refusal is: %v", i, err)
			}
		}
	}
	if err := a.tryMove("node0"); err != nil {
		t.Fatal(err)
	}
	a.pass(t, longestMove)
	// No search has run since the reboot.
	if err := a.tryMove(nodeNames[second]); err == nil || a.runs(1) != 0 {
		t.Errorf("the groups run on %q, and the move to the second copy ends with %v", a.starts(), err)
	}
}

// An owner that has not reported yet may have local data. One with release 0.7.0 reports it only as a problem.
func TestLocalDataOfOtherOwners(t *testing.T) {
	a, release := afterDrain(t, "")
	release()
	old := &member.Report{Troubles: map[string]member.Trouble{"g1": {Why: []string{confirmation}, Codes: []string{problemcode.LocalData}}}}
	for want, report := range map[string]*member.Report{"has not reported": nil, confirmation: old} {
		a.changeView(1, func(v *member.View) { v.Reports = map[string]*member.Report{"node0": report} })
		p := a.nodes[1].daemon.placement
		p.Reconcile()
		if err := p.MayMove("g0", "node1"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the refusal is: %v, want %s", err, want)
		}
	}
}

// A failback waits for the owner's volumes, however long its checks fail. This node may have another one at that path.
func TestFailbackAwaitsVolumes(t *testing.T) {
	a, release := afterDrain(t, ":::failback:g0=yes\n")
	failed := map[string]member.Obstacle{"": {Code: problemcode.StandbyCheckFailed, Found: "no result"}}
	for want, checks := range []placement.Checks{{Obstacles: failed}, {}} {
		a.inLoop(0, func(d *daemon) { d.placement.SetChecks(checks) })
		a.pass(t, 5*time.Second)
		release()
		if a.pass(t, longestMove); a.runs(0) != want {
			t.Errorf("with %v, the groups run on %q", checks.Obstacles, a.starts())
		}
	}
}
