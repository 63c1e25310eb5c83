// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/container"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Containers warns of restart policies in cluster groups that clinit cannot remove, because the line does not prove
// which containers it starts. After a crash, Docker starts such a container at boot, while another node runs it on the
// same data.
func Containers(table *cltab.Table) conf.Findings {
	return policies("/", table, func(l cltab.Line) bool {
		starts := container.Of("/", table, l)
		return starts.Complete && len(starts.Refs) > 0
	})
}

// containerAudit is what Docker says about the containers of a table.
type containerAudit struct {
	findings  conf.Findings
	groups    map[string]string // by the ID of a container
	hasPolicy bool              // a container of a cluster group still has one
}

// removalTime is how long the daemon may need to remove a policy, and dockerTimeout how long Docker may take to answer.
const (
	removalTime   = 12 * time.Second
	dockerTimeout = 10 * time.Second
)

// auditContainers is like Containers, but also warns where the removal has not worked: a container still has its
// policy, or none of a running line's containers was found.
func auditContainers(ctx context.Context, docker *container.Docker, r Request, table *cltab.Table) containerAudit {
	var refs []container.Ref
	for _, l := range table.Lines {
		refs = append(refs, container.Of("/", table, l).Refs...)
	}
	// The daemon removes the policies at the same time, so give it a moment.
	for deadline := time.Now().Add(removalTime); ; {
		var found map[container.Ref][]container.Container
		if refs != nil {
			limited, cancel := context.WithTimeout(ctx, dockerTimeout)
			found, _ = docker.Find(limited, refs) // the daemon logs the same error
			cancel()
		}
		a := judgeContainers(r, table, found)
		if !a.hasPolicy || time.Now().After(deadline) || patience.Sleep(ctx, time.Second) != nil {
			return a
		}
	}
}

// judgeContainers compares the lines of a table with the containers that Docker has for them.
func judgeContainers(r Request, table *cltab.Table, found map[container.Ref][]container.Container) containerAudit {
	a := containerAudit{groups: make(map[string]string)}
	protected := make(map[cltab.Line]bool)
	for _, l := range table.Lines {
		if !table.Policy(l.Group).Allows(r.Node) {
			protected[l] = true // the nodes that may run the group report it
			continue
		}
		starts := container.Of("/", table, l)
		runs := slices.Contains(r.Serving, l.Group) && !slices.Contains(r.Starting, l.Group) && l.Levels.Has(r.Levels[l.Group])
		protected[l] = starts.Complete && len(starts.Refs) > 0
		for _, ref := range starts.Refs {
			if runs && len(found[ref]) == 0 {
				protected[l] = false
			}
			for _, c := range found[ref] {
				a.groups[c.ID] = l.Group
				if c.HasPolicy() && slices.Contains(table.Cluster, l.Group) && !slices.Contains(r.Waiting, l.Group) {
					protected[l] = false
					a.hasPolicy = true
				}
			}
		}
	}
	a.findings = policies("/", table, func(l cltab.Line) bool { return protected[l] })
	return a
}

// policies warns of each restart policy in the lines of cluster groups, except in those for which isRemoved is true.
// The files of units are below root.
func policies(root string, table *cltab.Table, isRemoved func(cltab.Line) bool) (findings conf.Findings) {
	// Each of these policies makes Docker start a container by itself. It can be in a command or in a Compose file.
	const policy = `["']?(?:always|unless-stopped|on-failure)`
	var (
		run         = regexp.MustCompile(`\bdocker\s.*\s--restart[= ]` + policy)
		composeUp   = regexp.MustCompile(`\bdocker[ -]compose\s.*\bup\b`)
		composeFile = regexp.MustCompile(`\s(?:-f|--file)[= ]+["']?(/[^\s"']+)`)
		restart     = regexp.MustCompile(`(?m)^\s+restart:\s*` + policy)
	)
	for _, l := range table.Lines {
		if l.Mode == cltab.Off || !slices.Contains(table.Cluster, l.Group) || isRemoved(l) {
			continue
		}
		starts := container.Of(root, table, l)
		commands := strings.Join(starts.Commands, "\n")
		warn := func(where, fix string) {
			findings = append(findings, cluster.Violation{
				Severity: cluster.SeverityWarning,
				Code:     cltab.CodeEscapes,
				Found: "a restart policy in " + where +
					", so Docker can start the container at boot while another node runs it",
				Expected: "a container that only clinit starts",
				Mend:     fix + ", and restart the group",
			}.At(l.Pos.File, l.Pos.Line, l.Pos.Column))
		}
		if run.MatchString(commands) {
			warn("the command", "remove --restart")
		}
		files := starts.Files
		if composeUp.MatchString(commands) { // also through another program, such as runuser
			for _, match := range composeFile.FindAllStringSubmatch(commands, -1) {
				files = append(files, filepath.Clean(match[1]))
			}
		}
		slices.Sort(files)
		for _, file := range slices.Compact(files) {
			if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > cltab.MaxSize {
				continue
			}
			if text, _ := os.ReadFile(file); restart.Match(text) {
				warn(strconv.Quote(file), "remove the lines with restart: from that file")
			}
		}
	}
	return findings
}
