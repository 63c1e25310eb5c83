// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// mayServe refuses to run the server id of a clinit group unless a line of that group is the caller. Started
// manually, the server could run on two nodes. group is the caller's group, or "" if clinit has not started
// the caller.
func mayServe(servers []config.Server, id, group string, table *cltab.Table) error {
	for _, s := range servers {
		if s.ID != id || s.Group == "" {
			continue
		}
		if s.Group != group {
			return fmt.Errorf("only clinit starts the server %s, on one node at a time; to move it, type: clinit move %s NODE",
				id, s.Group)
		}
		return checkGroups([]config.Server{s}, table).Err()
	}
	return nil // clnbd.Serve reports an unknown server, and one without a group
}

// checkGroups reports what clinit's table lacks for servers that fail over. Two nodes that served one disk
// at the same time would destroy its data.
func checkGroups(servers []config.Server, table *cltab.Table) conf.Findings {
	var found conf.Findings
	for _, s := range servers {
		if s.Group == "" {
			continue
		}
		f := conf.Finding{Pos: s.Pos, Severity: cluster.SeverityError, Code: config.CodeGroup}
		if !slices.Contains(table.Cluster, s.Group) {
			f.Found = "this server belongs to the group " + s.Group + ", which runs on every node"
			f.Expected = "a group that runs on one node at a time"
			f.Mend = "add to " + cltab.DefaultPath + " on every node: :::cluster:" + s.Group
			found = append(found, f)
		}
		if !slices.ContainsFunc(table.Lines, func(l cltab.Line) bool {
			return l.Group == s.Group && strings.Contains(l.Command+" ", "serve "+s.ID+" ")
		}) {
			f.Found = "the group " + s.Group + " does not start this server"
			f.Expected = "a line of the group"
			tag := s.ID
			if slices.ContainsFunc(table.Group(s.Group), func(l cltab.Line) bool { return l.Tag == tag }) {
				tag = "serve-" + tag
			}
			f.Mend = fmt.Sprintf("add to %s on every node: %s:%s:run,:respawn:clnbd serve %s",
				cltab.DefaultPath, s.Group, tag, s.ID)
			if table.Boot[s.Group] == "" {
				f.Mend += ", and the line :::boot:" + s.Group + "=run"
			}
			found = append(found, f)
		}
	}
	return found
}
