// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// TestFullRun: the verdict names /run, and does not claim that a service without a report has stopped.
func TestFullRun(t *testing.T) {
	f := pair()
	f.runIsFull = true
	if c := judge(f); c.Verdict != Degraded || c.Problems[0].Code != "run-full" {
		t.Errorf("%s: %+v", c.Verdict, c.Problems)
	}
	f.status.Fencing.StorageFencing = true
	if p := judge(f).Problems[0]; strings.Contains(p.Found, "does not run") || !strings.Contains(p.Fix, "/run") {
		t.Errorf("%+v", p)
	}
	if r := judge(f).AddTo(doctor.Report{Results: doctor.Problems(f.status)}).Results[0]; strings.Contains(r.Found, "does not run") {
		t.Errorf("doctor: %+v", r)
	}
}
