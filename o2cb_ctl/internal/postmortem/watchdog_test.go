// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

var expired = logtext.WatchdogExpired.With(5, "alpha")

// TestWatchdog: each answer says only what the records show, and none blames clinit or advises fsck.
func TestWatchdog(t *testing.T) {
	const linux = "kernel: Linux version 6.1.0"
	on, off := journalAt(-3000, "beta", "o2cb-fence[7]: "+logtext.WatchdogOn.With(5)), journalAt(-2000, "beta", "o2cb-fence[7]: "+logtext.WatchdogOff.With("it is off"))
	fired := journalAt(4, "beta", "kernel: softdog: Initiating system reboot")
	told := journalAt(40, "beta", `clinit[9]: level=warning msg="`+logtext.HasReset.With("2026-12-24 04:00:05", expired)+`"`)
	note := []fence.PastEvent{{Event: fenceOfBeta(byWatchdog, 7), LastBeat: finalBeat}}
	for name, c := range map[string]struct {
		first, second, reason string
		fences                []fence.PastEvent
		cause                 Cause
		want                  string
	}{
		"the service":        {on, "", expired, nil, Watchdog, "If all nodes were reset, check the switch"},
		"the service, noted": {on, "", expired, note, Watchdog, "nor node alpha. It was fenced at "},
		"logged by clinit":   {on, told, "", nil, Watchdog, "neither its disks nor node alpha"},
		"softdog":            {on + fired, "", "", nil, Watchdog, "softdog expired"},
		"softdog, noted":     {fired, "", "", note, Watchdog, "softdog expired"},
		"another's softdog":  {on + off + fired, "", "", nil, External, "not by O2CB"},
		"no word":            {on, "", "", nil, Silent, "softdog may have reset it"},
		"no word, noted":     {on, "", "", note, Silent, "No log shows whether it had lost its power"},
		"resumed":            {on, "", logtext.DeclaredDead.With(logtext.FenceNotice.With("alpha")), note, Fence, "shorter than O2CB_WATCHDOG_FENCING"},
	} {
		m := Machine{Name: "beta", Now: sinceBeat(700), Running: true, Fences: c.fences,
			Journal: journalAt(-4000, "beta", linux) + c.first + journalAt(30, "beta", linux) + c.second}
		if c.reason != "" {
			m.Reasons = []Record{{sinceBeat(5), c.reason}}
		}
		v := answer(t, m)
		if text := v.Summary + v.Fix; v.Cause != c.cause || !strings.Contains(text, c.want) || containsAny(text, "clinit", "fsck", "fence --on") ||
			strings.Contains(fmt.Sprint(v.Evidence), " clinit}") {
			t.Errorf("%s: %s: %s\n%v", name, v.Cause, text, v.Evidence)
		}
	}
}

func TestAllNodesReset(t *testing.T) {
	const linux = "kernel: Linux version 6.1.0"
	for log, all := range map[string]bool{
		journalAt(35, "alpha", linux): true,
		journalAt(-100, "alpha", "kernel: "+connects) + journalAt(35, "alpha", linux): true,
		journalAt(35, "alpha", "kernel: "+betaIdle) + journalAt(300, "alpha", linux):  false,
		"": false,
	} {
		v := answer(t, Machine{Name: "beta", Reasons: []Record{{sinceBeat(5), expired}}})
		v.AddPeerLogs([]NodeLog{{Node: "alpha", Now: sinceBeat(700), Journal: log}}, "1")
		if v.Cause != Watchdog || strings.Contains(v.Summary, "alpha started again too") != all || strings.HasPrefix(v.Fix, "Check the switch") != all {
			t.Errorf("%s%s %s", log, v.Summary, v.Fix)
		}
	}
}

// TestSurvivorOfWatchdog: nothing has switched the node off, so nothing needs to switch it on.
func TestSurvivorOfWatchdog(t *testing.T) {
	e := fenceOfBeta(byWatchdog, 7)
	log := journalAt(7, "alpha", "o2cb-fence[7]: "+e.String()) + journalAt(8, "alpha", "kernel: o2net: No longer connected to node beta (num 2) at 192.0.2.2:7777")
	asked, _ := ExplainFromPeers("beta", "2", []NodeLog{{Node: "alpha", Now: sinceBeat(30), Journal: log}})
	for _, v := range []Verdict{asked, Explain(log)[0]} {
		if !strings.Contains(v.Summary, "alpha declared it dead after its watchdog had expired") || !strings.HasSuffix(v.Fix, "check its power.") {
			t.Errorf("%s %s", v.Summary, v.Fix)
		}
	}
}
