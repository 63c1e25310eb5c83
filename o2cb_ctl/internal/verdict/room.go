// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// withFullRun adds the problem of a full /run. It comes first, because it can explain the others.
func (f facts) withFullRun(all []Problem) []Problem {
	if !f.runIsFull {
		return all
	}
	const fix = "make room in /run; see df /run and df -i /run"
	for i, p := range all {
		// On a full /run, o2cb-fence may be running and unable to write its report. That happens if it has no spare
		// files there, because /run was full at its start.
		if p.Code == problemcode.FenceServiceStopped {
			all[i].inDoubt = true
			all[i].Found = "the service o2cb-fence has stopped or cannot write its report, so fencing may not work"
			all[i].Fix = "make room in /run, then: " + p.Fix
		}
	}
	full := ownProblem(doctor.Result{
		Check:   "cluster",
		State:   doctor.Warning,
		Code:    "run-full",
		Subject: "/run",
		Found:   "/run is full, so this node may be unable to start or take over a service, or to mount a volume",
		Fix:     fix,
	})
	return append([]Problem{full}, all...)
}
