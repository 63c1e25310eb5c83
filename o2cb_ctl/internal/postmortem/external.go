// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// resetter is something other than O2CB that ends a node, and announces it.
type resetter struct {
	programs []string // that write the announcement; "" is the kernel
	phrases  []string // any one of them identifies the announcement
	name     string   // for the summary
	fix      string
}

const softdog = "the software watchdog (softdog)"

const checkCorosync = "Find out why the node lost the quorum of corosync: journalctl -b -1 -u corosync."

var pacemakerPrograms = []string{"pacemaker-fenced", "pacemaker-controld",
	"pacemaker-contr", "pacemaker-fence", "stonith-ng", "crmd"}

// resetters are the known announcements. The kernel's "watchdog did not stop!" is not one of them, because a clean
// shutdown prints it too.
var resetters = []resetter{
	{[]string{"watchdog-mux"}, []string{"watchdog expired", "exit watchdog-mux with active connections"},
		"the watchdog of Proxmox HA", checkCorosync},
	{[]string{"sbd"}, []string{"Rebooting system", "Received command reset", "Received command off", "Received command crashdump"},
		"the watchdog of Pacemaker (sbd)",
		"Find out why: journalctl -b -1 -u sbd -u pacemaker -u corosync."},
	{pacemakerPrograms, []string{"were allegedly just fenced"}, "the fencing of Pacemaker", checkPacemaker},
	{[]string{""}, []string{"softdog: Initiating system reboot",
		"SoftDog: Initiating system reboot", "SOFTDOG: Initiating system reboot"},
		softdog, checkWatchdog},
	{[]string{"watchdog"}, []string{"shutting down the system because of error"},
		"the watchdog daemon", "Its earlier lines name the test that failed. See /etc/watchdog.conf."},
	{[]string{"logger", "root", "oracle", "cssd", "ocssd", "cssdagent", "cssdmonitor"},
		[]string{"Rebooting for cluster integrity", "Oracle CSSD failure", "CRS-1608:", "CRS-1609:", "Rebooting after limit"},
		"Oracle Clusterware (CSS)",
		"Read ocssd.log and the alert log of Clusterware on all nodes."},
	{[]string{""}, []string{"critical temperature reached", "Critical temperature reached",
		"HARDWARE PROTECTION shutdown (Temperature too high)"}, "the protection against overheating",
		"Check the fans and the cooling: ipmitool sdr, ipmitool sel list."},
}

const (
	checkPacemaker = "Ask Pacemaker for the reason on another node: stonith_admin --history '*'."
	checkWatchdog  = "Find out which program holds /dev/watchdog, and why it stopped: fuser -v /dev/watchdog."
)

// readResetter reads an announcement of a reset by something other than O2CB.
func (e *event) readResetter(l logline.Line) {
	for i, r := range resetters {
		if slices.Contains(r.programs, l.Program) && containsAny(l.Text, r.phrases...) {
			e.kind = externalReset
			e.text = strings.TrimSpace(l.Text)
			e.resetter = &resetters[i]
			return
		}
	}
	switch {
	case slices.Contains(pacemakerPrograms, l.Program) && strings.Contains(l.Text, " was terminated ("):
		e.kind = pacemakerFenced
		e.text = strings.TrimSpace(l.Text)
		e.node = wordAfter(l.Text, "Peer ")
	case l.Program == "mount" && strings.HasPrefix(l.Text, "mount.ocfs2: "):
		e.kind, e.text = mountFailed, l.Text
	}
}

// explainExternal explains an end by the announcement before it, and reports whether there is one. A watchdog
// fires within about a minute, so a node that logs for more than 90 s has survived.
func (b *boot) explainExternal(v *Verdict, end logline.Time) bool {
	const watchdogWindow = 90 * time.Second
	e := latest(b.events, end, watchdogWindow, externalReset)
	if e == nil {
		return false
	}
	v.Cause, v.resetter = External, e.resetter
	// While watchdog fencing is active, softdog acts for o2cb-fence.
	if e.resetter.name == softdog && v.watchdogActive {
		v.Cause = Watchdog
	}
	return true
}

func (v *Verdict) describeExternal(name, at string) {
	v.Fix = v.resetter.fix
	if v.Open && !v.Certain {
		v.Summary = "The log" + ofNode(v.Node) + " ends" + at +
			" with the announcement of a reset by " + v.resetter.name + ", not by O2CB"
		return
	}
	v.Summary = name + " was ended by " + v.resetter.name + at + ", not by O2CB"
}
