// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// diskProblems returns the problems of clnbd. Its texts include their fixes.
func (f facts) diskProblems() []Problem {
	all := f.clnbd.problems(disksCheck, "nothing attaches or serves the disks of /etc/clnbd.conf")
	add := func(state doctor.State, what string, reasons ...string) {
		reasons = slices.DeleteFunc(reasons, func(r string) bool { return r == "" })
		if len(reasons) > 0 {
			what += ": " + strings.ReplaceAll(strings.Join(reasons, "; "), "\n", "; ")
		}
		all = append(all, ownProblem(disksCheck, state, what, ""))
	}
	if err := f.clnbd.err; err != nil {
		add(doctor.Unknown, "the state of clnbd's disks", err.Error())
	}
	if f.clnbd.report == nil {
		return all
	}
	for _, d := range f.clnbd.report.Disks {
		what, reset := fmt.Sprintf("disk %s (%s) is %s", d.ID, d.Device, d.State), ""
		if d.FenceIn != nil {
			reset = fmt.Sprintf("this node resets itself in %d s, unless all nodes wait", *d.FenceIn)
		}
		if d.State == clnbd.Attaching { // nothing uses it yet
			add(doctor.Warning, what, d.Why)
		} else if d.State != clnbd.Attached {
			add(doctor.Error, what, d.Why, reset)
		}
	}
	for _, problem := range f.clnbd.report.Untrusted {
		add(doctor.Warning, problem)
	}
	for _, s := range f.clnbd.report.Servers {
		if s.Untrusted != "" {
			add(doctor.Warning, "server "+s.ID, s.Untrusted)
		}
		what := fmt.Sprintf("server %s (%s), state %s", s.ID, s.Resource, s.State)
		if s.State == clnbd.Running && s.DiskError == "" && s.Unwell() { // its clients have their disk
			add(doctor.Warning, what, s.Exposed)
		} else if s.Unwell() {
			add(doctor.Error, what, s.Why, s.DiskError, s.Exposed)
		}
	}
	return all
}
