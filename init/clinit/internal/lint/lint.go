// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Check returns the warnings about a table. The machine at root tells the types of file systems.
func Check(root string, table *cltab.Table) (findings conf.Findings) {
	groups := make(map[string][]cltab.Line)
	for _, l := range table.Lines {
		if prefix, _ := l.Address(); prefix != "" || !l.Generated() {
			groups[l.Group] = append(groups[l.Group], l)
		}
	}
	for name, lines := range groups {
		switch clustered := slices.Contains(table.Cluster, name); {
		case !clustered && !slices.Contains(table.Local, name) && table.Unclear(name) == "":
			findings = append(findings, everywhere(root, lines)...)
		case clustered && table.Boot[name] == "":
			findings = append(findings, warning(lines[0], cltab.CodeBoot, "the cluster group "+name+" without a level at boot, which starts only by a command", "a level at boot",
				fmt.Sprintf("add the line :::boot:%s=run with the group's level, or :::boot:%[1]s=stop if you start it by hand", name)))
		}
		findings = append(findings, pacemakerAgents(lines)...)
		findings = append(findings, loneLevels(slices.DeleteFunc(lines, cltab.Line.Generated), table.Boot[name])...)
	}
	cluster.Findings(findings).Sort()
	return findings
}

// pacemakerAgents warns of agents that start, and cannot do their work without Pacemaker.
func pacemakerAgents(lines []cltab.Line) (findings conf.Findings) {
	replicates := func(word string) bool { return strings.HasPrefix(word, "replication_user=") }
	for _, l := range lines {
		switch {
		case l.Agent() == "heartbeat:ethmonitor":
			findings = append(findings, warning(l, cltab.CodeAgent, "the agent ethmonitor, which reports only to Pacemaker", "an agent that works alone",
				"remove the line; the setting onisolated moves a group when the network fails"))
		case l.Agent() == "heartbeat:mysql" && slices.ContainsFunc(l.Own(), replicates):
			findings = append(findings, warning(l, cltab.CodeAgent, "the agent mysql with replication, which needs Pacemaker", "a database that runs on one node",
				"remove replication_user, and put the data on a shared disk"))
		}
	}
	return findings
}

func warning(l cltab.Line, code cluster.Code, found, expected, fix string) conf.Finding {
	return cluster.Violation{Severity: cluster.SeverityWarning, Code: code, Found: found, Expected: expected, Mend: fix}.At(l.Pos.File, l.Pos.Line, l.Pos.Column)
}
