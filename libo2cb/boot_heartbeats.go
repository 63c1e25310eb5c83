// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hblist"
	"github.com/o2cb-go/o2cb/libo2cb/internal/tree"
)

// BootHeartbeats is the name of the file that lists the volumes whose heartbeat runs as long as the
// cluster is online, one DEVICE or UUID per line. The file is in the directory of cluster.conf. The
// list is not a setting, because configuring Debian's ocfs2-tools replaces the settings file.
const BootHeartbeats = hblist.Name

// ReadBootHeartbeats reads a [BootHeartbeats] file. A missing file is an empty list. The findings
// report lines that do not name a volume.
func ReadBootHeartbeats(path string) ([]Target, cluster.Findings, error) {
	text, err := hblist.Read(path)
	if err != nil {
		return nil, nil, err
	}
	var targets []Target
	var findings cluster.Findings
	nul := textfile.FindNUL(path, text)
	if nul != nil {
		findings = append(findings, tree.NULFinding(CodeBootHeartbeat, nul))
	}
	for _, e := range hblist.Parse(text) {
		if e.Err == nil {
			targets = append(targets, Target{Device: e.Device, Region: e.UUID})
			continue
		}
		findings = append(findings, cluster.Violation{
			Code: CodeBootHeartbeat, Severity: cluster.SeverityError, Found: e.Err.Error(),
			Expected: "one volume a line: the path of a device, UUID=… or LABEL=…",
			Mend:     "correct the line; o2cb_ctl volume shows the volumes",
		}.At(path, e.Line, e.Column))
	}
	return targets, findings, nil
}

// CodeBootHeartbeat reports a line of [BootHeartbeats] that does not name a volume.
const CodeBootHeartbeat cluster.Code = "boot-heartbeat"
