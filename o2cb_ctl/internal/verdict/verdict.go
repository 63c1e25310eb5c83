// SPDX-License-Identifier: Apache-2.0

// Package verdict says in one word how the cluster is, and lists its problems. It covers nodes, volumes,
// fencing, the groups of clinit and the disks of clnbd. Every command that reports health gets it from [Take].
//
// Take first collects the facts (collect.go), and judge then turns them into problems. The verdict is that of the
// worst problem. The package uses these words:
//   - clinit is the daemon that runs groups, which are the services in its table, /etc/cltab.
//   - A standby is a node that could take a group over.
//   - clnbd is the daemon that serves and attaches disks over the network.
//   - o2cb-fence is the service that watches the heartbeats, and fences dead nodes.
//   - A region is the area of a disk to which the nodes write their heartbeats.
//   - The dead time is how long the kernel waits before it declares a node without heartbeats dead.
//   - doctor is the package behind "o2cb_ctl doctor", which makes more and slower checks.
package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/message/recipient"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// Word is a verdict.
type Word string

// The verdicts.
const (
	Healthy  Word = "healthy"
	NotKnown Word = "not known" // no problem was found, but a check could not be made
	Degraded Word = "degraded"  // it works, but needs attention, or might not survive the loss of a node
	Down     Word = "down"      // a requested group does not run, or a volume waits for a mount by hand
	InDanger Word = "in danger" // this node may reset itself, or fencing, a volume or a disk has failed
	Offline  Word = "offline"   // no cluster is online on this node
)

// Words lists the verdicts from best to worst.
func Words() []Word { return []Word{Healthy, NotKnown, Degraded, Down, InDanger, Offline} }

// Compare is positive if w is worse than other, and negative if it is better.
func (w Word) Compare(other Word) int {
	return cmp.Compare(slices.Index(Words(), w), slices.Index(Words(), other))
}

// Cluster is the whole cluster, as this node sees it. Its JSON form is stable: fields are added, not renamed.
type Cluster struct {
	Verdict  Word      `json:"verdict"`  // healthy, not known, degraded, down, in danger or offline
	Problems []Problem `json:"problems"` // worst first
	Nodes    []Node    `json:"nodes"`    // empty while no cluster is online
	Groups   []Group   `json:"groups"`   // the groups of clinit, including guests and NFS packages
	// Machine is booting or shutting down, if that explains why the cluster, a volume or a daemon is missing.
	Machine string `json:"machine,omitempty"`
	// Clnbd has the disks and servers of clnbd. It is missing if clnbd does not run, or if the user is not root.
	Clnbd *clnbd.Report `json:"clnbd,omitempty"`
	libo2cb.Status

	// Clinit is the report of this node's clinit, or nil if there is none.
	Clinit *clinit.Report `json:"-"`
}

// Problem is one reason why the cluster is not healthy.
type Problem struct {
	doctor.Result
	// Own is true if only this node reports the problem, and false if the other nodes report it too.
	Own    bool     `json:"own"`
	Node   string   `json:"node,omitempty"`   // the other node that it concerns
	Groups []string `json:"groups,omitempty"` // the groups that it concerns

	outage  bool // something is unavailable on all nodes, but no data is in danger
	inDoubt bool // a full /run may be the cause, which package doctor does not know
}

// The checks that this package adds to those of package doctor.
const (
	groupsCheck = "groups"
	disksCheck  = "clnbd"
	NotifyCheck = "notify"
)

// settingsCheck is the check of package doctor that says whether the cluster starts at boot.
const settingsCheck = "settings"

// Word returns the verdict on an online cluster that has only this problem.
func (p Problem) Word() Word {
	switch {
	case p.State == doctor.Unknown:
		return NotKnown
	case p.outage:
		return Down
	case p.State == doctor.Warning:
		return Degraded
	// Only errors are left. An error of a group is an outage, and any other error endangers the node or its data.
	case p.Check == groupsCheck:
		return Down
	}
	return InDanger
}

// ownProblem returns a problem that concerns only this node.
func ownProblem(r doctor.Result) Problem {
	return Problem{Result: r, Own: true}
}

// judge returns the verdict. It is a pure function of the facts.
func judge(f facts) Cluster {
	c := Cluster{
		Verdict: Healthy,
		Status:  f.status,
		Clinit:  f.clinit.report,
		Clnbd:   f.clnbd.report,
		Nodes:   f.nodes(),
		Machine: f.machine,
	}
	c.Groups = f.groups(c.Nodes)
	c.Problems = f.withGroupProblems(f.kernelProblems(c.Nodes), c)
	c.Problems = append(c.Problems, f.strandedProblems(c.Groups)...)
	c.Problems = append(c.Problems, f.diskProblems()...)
	f.excuseTransitions(c.Problems)
	c.Problems = f.withFullRun(c.Problems)
	if f.notifyErr != nil {
		c.Problems = append(c.Problems, ownProblem(doctor.Result{
			Check: NotifyCheck,
			State: doctor.Warning,
			Code:  "notify-failed",
			Found: "this node cannot send messages: " + f.notifyErr.Error(),
			Fix:   recipient.Fix,
		}))
	}
	c.Problems = append(c.Problems, f.bootProblems...)
	c.Problems = append(c.Problems, f.copies...)
	for _, v := range f.settings {
		c.Problems = append(c.Problems, ownProblem(doctor.Result{
			Check:   settingsCheck,
			State:   doctor.Warning,
			Code:    string(v.Code),
			Subject: v.File,
			Found:   fmt.Sprintf("%s:%d: %s", v.File, v.Line, v.Found),
			Fix:     v.Mend,
		}))
	}
	for _, v := range f.untrusted {
		c.Problems = append(c.Problems, ownProblem(doctor.Result{
			Check:   "permissions",
			State:   doctor.Warning,
			Code:    string(v.Code),
			Subject: v.File,
			Found:   v.Found,
			Fix:     v.Mend,
		}))
	}
	return c.ranked()
}

// Urgency returns the verdict for a monitoring system. Being offline is a part of each reboot, and needs no alarm then.
func (c Cluster) Urgency() Word {
	isSerious := func(p Problem) bool { return p.Code != problemcode.Offline && p.Word().Compare(Degraded) > 0 }
	if c.Verdict == Offline && c.Machine != "" && !slices.ContainsFunc(c.Problems, isSerious) {
		return Degraded
	}
	return c.Verdict
}

// ranked sorts the problems, and takes the verdict from the worst.
func (c Cluster) ranked() Cluster {
	slices.SortStableFunc(c.Problems, func(a, b Problem) int { return b.Word().Compare(a.Word()) })
	switch {
	case !c.Online:
		c.Verdict = Offline
	case len(c.Problems) > 0:
		c.Verdict = c.Problems[0].Word()
	}
	return c
}

// Matches reports whether a result of [doctor.Examine] is the same problem.
func (p Problem) Matches(r doctor.Result) bool {
	isSame := p.Check == r.Check && p.Code == r.Code && p.Subject == r.Subject
	return r.State != doctor.OK && isSame
}

// AddTo returns a report of package doctor, completed with the problems of the verdict. A problem that the report has
// already is updated where the verdict knows more. The counts of errors and warnings are adjusted.
func (c Cluster) AddTo(report doctor.Report) doctor.Report {
	examined := report.Results
	report.Results = slices.Clone(examined)
	for _, p := range slices.Concat(c.Problems, c.publicDisks()) {
		if i := slices.IndexFunc(examined, p.Matches); i >= 0 {
			if len(p.Groups) > 0 || p.inDoubt {
				report.Results[i].Found = p.Found
			}
			if p.Code == problemcode.Offline || p.inDoubt {
				report.Results[i].Fix = p.Fix
			}
			if p.outage && examined[i].State == doctor.Warning {
				report.Results[i] = p.Result
				report.Warnings--
				report.Errors++
			}
			continue
		}
		report.Results = append(report.Results, p.Result)
		switch p.State {
		case doctor.Error:
			report.Errors++
		case doctor.Warning:
			report.Warnings++
		}
	}
	// Do not say that the settings are fine next to a problem which says that the boot would fail.
	if slices.ContainsFunc(c.Problems, func(p Problem) bool { return p.Code == problemcode.BootFails }) {
		report.Results = slices.DeleteFunc(report.Results, func(r doctor.Result) bool {
			return r.Check == settingsCheck && r.State == doctor.OK
		})
	}
	return report
}

// publicDisks returns the disks of clnbd that other users can read. They do not change the verdict.
func (c Cluster) publicDisks() (all []Problem) {
	for _, s := range cmp.Or(c.Clnbd, &clnbd.Report{}).Servers {
		if s.OpenUntil != "" {
			all = append(all, ownProblem(doctor.Result{
				Check:   disksCheck,
				State:   doctor.Warning,
				Code:    "server-open-to-users",
				Subject: s.ID,
				Found:   "all users of the allowed machines can read the disk of server " + s.ID + " until it restarts",
				Fix:     s.OpenUntil,
			}))
		}
		if s.Public {
			all = append(all, ownProblem(doctor.Result{
				Check:   disksCheck,
				State:   doctor.Warning,
				Code:    "image-public",
				Subject: s.ID,
				Found:   "other users can read and lock the image " + s.Resource,
				Fix:     "chmod 600 " + shellword.Quote(s.Resource),
			}))
		}
	}
	return all
}
