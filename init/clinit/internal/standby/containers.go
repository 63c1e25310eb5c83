// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"os"
	"regexp"
	"slices"
	"strconv"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Containers warns of restart policies in cluster groups. After a crash, Docker starts such a
// container at boot, while another node runs it on the same data.
func Containers(table *cltab.Table) (findings conf.Findings) {
	// Each of these policies makes Docker start a container by itself. It can be in a command or in a Compose file.
	const policy = `["']?(?:always|unless-stopped|on-failure)`
	var (
		run         = regexp.MustCompile(`\bdocker\s.*\s--restart[= ]` + policy)
		composeUp   = regexp.MustCompile(`\bdocker[ -]compose\s.*\bup\b`)
		composeFile = regexp.MustCompile(`\s(?:-f|--file)[= ]+["']?(/[^\s"']+)`)
		restart     = regexp.MustCompile(`(?m)^\s+restart:\s*` + policy)
	)
	for _, l := range table.Lines {
		if l.Mode == cltab.Off || !slices.Contains(table.Cluster, l.Group) {
			continue
		}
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
		if run.MatchString(l.Command) {
			warn("the command", "remove --restart")
		}
		if !composeUp.MatchString(l.Command) {
			continue
		}
		for _, match := range composeFile.FindAllStringSubmatch(l.Command, -1) {
			if info, err := os.Stat(match[1]); err != nil || !info.Mode().IsRegular() || info.Size() > cltab.MaxSize {
				continue
			}
			if text, _ := os.ReadFile(match[1]); restart.Match(text) {
				warn(strconv.Quote(match[1]), "remove the lines with restart: from that file")
			}
		}
	}
	return findings
}
