// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// noticeLimit is how long status may take to name a defect, and to notice its repair.
const noticeLimit = 5 * time.Minute

// defect is a fault of a standby. No client notices it before a failover.
type defect struct {
	name   string
	node   *lab.Node
	cause  string // a script
	named  string // a pattern for the problem and its fix, as status prints them
	repair string // a script, if the printed fix is no command
}

func standbyNodes(s scene) []*lab.Node { return slices.Compact([]*lab.Node{s.idle, s.third}) }

// breakStandbys gives each standby all defects, so that the next failover needs a node that has been repaired.
func (s scene) breakStandbys() {
	var files []defect
	for _, n := range standbyNodes(s) {
		name := n.Name()
		s.provoke(defect{name: "clinit", node: n, cause: "systemctl stop clinit", named: "clinit does not run on this node|fix: on " + name + ", type.* clinit$"})
		s.provoke(defect{name: "drain", node: n, cause: "clinit --wait drain " + name, named: name + " is drained"})
		// The counter has a file open, and starts again with the mount.
		s.provoke(defect{name: "mount", node: n, cause: "systemctl stop counter && umount /srv/data", named: "/srv/data is not mounted on " + name})
		s.administer(n, "counter", "systemctl start counter")
		files = append(files, s.missingFiles(n)...)
	}
	if s.has(history.NFS) {
		s.exportByName()
	}
	// Only the periodic check finds these, so they share one wait.
	s.provoke(files...)
}

// missingFiles returns one defect for each group, because a node reports only the first obstacle of a group.
func (s scene) missingFiles(n *lab.Node) []defect {
	hide := func(name, path string) defect {
		return defect{name: name, node: n, cause: "mv " + path + " " + path + ".away", repair: "mv " + path + ".away " + path,
			named: path + `\S* is missing on ` + n.Name() + "\nfix: on " + n.Name() + ", install"}
	}
	all := []defect{hide("program", "/usr/local/bin/web-server")}
	if s.has(history.DB) && n == s.idle {
		all = append(all, hide("postgresql", "/usr/lib/postgresql/"+s.debian.postgreSQL))
	} else if s.has(history.DB) {
		all = append(all, hide("unit-program", "/usr/bin/pg_ctlcluster"))
	}
	if client := s.client.Name(); s.has(history.NFS) {
		all = append(all, defect{name: "nfs-client", node: n, cause: "cp /etc/hosts hosts && grep -vw " + client + " hosts >/etc/hosts", repair: "cat hosts >/etc/hosts",
			named: "on " + n.Name() + ", the NFS client " + client + " cannot be resolved\nfix: .*/etc/hosts"})
	}
	return all
}

// exportByName adds the client's name to the guide's export, which has only a network.
func (s scene) exportByName() {
	for _, n := range s.nodes {
		s.administer(n, "export", fmt.Sprintf(`sed -i '/^EXPORT/{/%s/!s/(rw,fsid=0)/& %[1]s&/}' /etc/hanfs/nfs.conf && grep '^EXPORT.*%[1]s' /etc/hanfs/nfs.conf && clinit`, s.client.Name()))
	}
	s.administer(s.active, "export", "hanfs start nfs")
	s.awaitHealthy("export", s.now())
}

// provoke causes defects, waits until status names them on all nodes, and repairs them. Until then it types nothing
// that would start a check.
func (s scene) provoke(defects ...defect) {
	began := s.now()
	for _, d := range defects {
		s.inject(d.node, d.cause)
	}
	fixes := make([]string, len(defects))
	for i, d := range defects {
		fixes[i] = s.awaitNamed(d, began)
	}
	for _, n := range s.nodes {
		if out, _ := s.try(n, time.Minute, "o2cb_ctl status --check || echo status $?"); !strings.HasPrefix(out, "WARNING: ") || !strings.HasSuffix(out, "status 1\n") {
			s.standbyFailed("check", "with the defect %s, status --check prints on %s: %s", defects[0].name, n.Name(), out)
		}
	}
	began = s.now()
	for i, d := range defects {
		if d.repair != "" {
			s.inject(d.node, d.repair)
		} else if fixes[i] != "" {
			s.typeFix(s.active, fixes[i])
		}
	}
	s.awaitHealthy(defects[0].name, began)
}

// awaitNamed waits until status has named a defect on all nodes. It returns the fix that the active node has printed.
func (s scene) awaitNamed(d defect, began time.Duration) (fix string) {
	pattern := regexp.MustCompile(d.named)
	var slowest time.Duration
	for _, n := range s.nodes {
		var last string
		named := s.wait(began+noticeLimit-s.now(), func() bool {
			for _, e := range s.recorded() {
				if e.Kind != history.Says || e.Subject != history.Status || e.Node != n.Name() || e.At < began {
					continue
				}
				last = e.Text
				for _, p := range problems(e.Text) {
					if pattern.MatchString(p) {
						if slowest = max(slowest, e.At-began); n == s.active {
							_, fix, _ = strings.Cut(p, "\nfix: ")
						}
						return true
					}
				}
			}
			return false
		})
		if !named {
			s.standbyFailed(d.name, "%v after %q on %s, status says on %s: %s", noticeLimit, d.cause, d.node.Name(), n.Name(), last)
			return fix
		}
	}
	s.note("%s of %s: named on all nodes after %.0f s", d.name, d.node.Name(), slowest.Seconds())
	return fix
}

func (s scene) awaitHealthy(name string, since time.Duration) {
	if s.wait(noticeLimit, func() bool { return s.unhealthy(since) == nil }) {
		s.note("healthy on all nodes after %.0f s", (s.now() - since).Seconds())
	} else {
		s.standbyFailed(name, "%v after the repair, %v", noticeLimit, s.unhealthy(since))
	}
}

func (s scene) standbyFailed(subject, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.note("%s", text)
	s.current.Standby = append(s.current.Standby, history.Trouble{Subject: subject, Text: text})
}

// problems returns the problems in the output of status. A fix is the second line of its problem.
func problems(status string) (all []string) {
	for line := range strings.SplitSeq(status, "\n") {
		if text, indented := strings.CutPrefix(line, "  "); indented && strings.HasPrefix(text, "fix: ") && len(all) > 0 {
			all[len(all)-1] += "\n" + text
		} else if indented {
			all = append(all, text)
		}
	}
	return all
}

// fixForm matches a fix such as "clinit undrain beta" or "on beta, correct the cause, and type clinit clear web".
var fixForm = regexp.MustCompile(`^(?:on (\w+), )?(?:.*\btype:? )?(.*)$`)

// typeFix types the command of a fix that status has printed on a node.
func (r *run) typeFix(printedOn *lab.Node, fix string) {
	parts := fixForm.FindStringSubmatch(fix)
	r.administer(r.nodes[slices.Index(names(r.nodes), cmp.Or(parts[1], printedOn.Name()))], "fix", parts[2])
}

var clearFix = regexp.MustCompile(`fix: (on (\w+), .*type clinit clear (\w+))`)

// clearFailures types "clinit clear" where status has asked for it since a time, because a node on which a group has failed
// is no standby. It leaves a failure that the fault does not explain, so that the case does not recover.
func (r *run) clearFailures(since time.Duration) (typed bool) {
	said, current := history.LastSaid(r.recorded(), r.nodes[0].Name(), history.Status, since)
	for _, match := range clearFix.FindAllStringSubmatch(said.Text, -1) {
		if allowed := r.current.Allowed; current && (slices.Contains(allowed.Nodes, match[2]) || slices.Contains(allowed.Services, match[3])) {
			r.typeFix(r.nodes[0], match[1])
			typed = true
		}
	}
	return typed
}
