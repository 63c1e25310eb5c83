// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/widetext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/tree"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// BootHeartbeats is the name of the file that lists the volumes whose heartbeat runs as long as the
// cluster is online, one DEVICE or UUID per line. The file is in the directory of cluster.conf. The
// list is not a setting, because configuring Debian's ocfs2-tools replaces the settings file.
const BootHeartbeats = "heartbeats"

// maxBootHeartbeats is the size limit of that file in bytes.
const maxBootHeartbeats = 1 << 20

// ReadBootHeartbeats reads a [BootHeartbeats] file. A missing file is an empty list. The findings
// report lines that do not name a volume.
func ReadBootHeartbeats(path string) ([]Target, cluster.Findings, error) {
	text, err := textfile.Text(path, maxBootHeartbeats)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	if len(text) > maxBootHeartbeats {
		return nil, nil, fmt.Errorf("%s is larger than 1 MiB; it should name one volume in each line", path)
	}
	var targets []Target
	var findings cluster.Findings
	plain, _ := textfile.Decode(text)
	nul := widetext.FindNUL(path, plain)
	if nul != nil {
		findings = append(findings, tree.NULFinding(CodeBootHeartbeat, nul))
	}
	for i, line := range strings.Split(plain, "\n") {
		entry, _, _ := strings.Cut(textfile.PlainBlanks(line), "#")
		entry = strings.TrimSpace(entry)
		if entry == "" || strings.Contains(entry, "\x00") {
			continue
		}
		target, err := bootTarget(entry)
		if err == nil {
			targets = append(targets, target)
			continue
		}
		findings = append(findings, cluster.Violation{
			Code: CodeBootHeartbeat, Severity: cluster.SeverityError, Found: err.Error(),
			Expected: "one volume a line: the path of a device, UUID=… or LABEL=…",
			Mend:     "correct the line; o2cb_ctl volume shows the volumes",
		}.At(path, i+1, strings.Index(line, entry[:1])+1))
	}
	return targets, findings, nil
}

// CodeBootHeartbeat reports a line of [BootHeartbeats] that does not name a volume.
const CodeBootHeartbeat cluster.Code = "boot-heartbeat"

// bootTarget parses the name of a volume, written as in this file or in fstab(5).
func bootTarget(entry string) (Target, error) {
	entry = unquoted(entry)
	kind, value, tagged := strings.Cut(entry, "=")
	value = unquoted(value)
	isLabel := tagged && strings.EqualFold(kind, "LABEL")
	switch {
	case strings.ContainsAny(entry, " \t") && !tagged:
		return Target{}, fmt.Errorf("more than one word: %q", textfile.Excerpt(entry))
	case isLabel && value != "" && !strings.Contains(value, "/"):
		if strings.Contains(value, `\x`) { // already escaped as by udev
			return DeviceTarget("/dev/disk/by-label/" + value), nil
		}
		return DeviceTarget(fstab.Line{Source: "LABEL=" + value}.Device()), nil
	case tagged && strings.EqualFold(kind, "UUID"):
		entry = value
	}
	switch {
	case isUUID(entry):
		return RegionTarget(entry), nil
	case strings.HasPrefix(entry, "/"):
		return DeviceTarget(entry), nil
	}
	return Target{}, fmt.Errorf("%q is neither the UUID of a volume nor the path of a device", textfile.Excerpt(entry))
}

// unquoted returns a text without the quotes around it.
func unquoted(text string) string {
	startsWithQuote := strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'")
	if n := len(text); startsWithQuote && n > 1 && text[0] == text[n-1] {
		return text[1 : n-1]
	}
	return text
}
