// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/pacemaker"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// derived has the parameters that identify a disk or a container, and whose defaults come from the resource's name.
// The metadata does not show that for containers, and shows it for many harmless PID files.
var derived = map[string][]string{
	"heartbeat:iSCSILogicalUnit": {"scsi_sn", "scsi_id"},
	"heartbeat:docker":           {"name"},
	"heartbeat:podman":           {"name"},
}

// Names warns of resources that lose their identity without the name that they had in Pacemaker. It says
// nothing unless Pacemaker has run on the machine at root, or another line has kept its name. The daemon does not
// call it: a resource that runs under its new name is healthy.
func Names(root string, table *cltab.Table) (findings conf.Findings) {
	if !pacemaker.HasRun(root) && !slices.ContainsFunc(table.Lines, table.Named) {
		return nil
	}
	for _, l := range table.Lines {
		missing := slices.DeleteFunc(slices.Clone(derived[l.Agent()]), func(name string) bool { return strings.Contains(l.Command, " "+name+"=") })
		if len(missing) > 0 && !l.Generated() && !table.Named(l) {
			findings = append(findings, warning(l, cltab.CodeAgent, fmt.Sprintf("%s without a name, from which it derives %s", l.Agent(), strings.Join(missing, " and ")),
				"the name that the resource had in Pacemaker", "add --name=NAME with that name; for a resource that never ran there, add --name="+l.Own()[3]))
		}
	}
	return findings
}
