// SPDX-License-Identifier: Apache-2.0

package kernelfault

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

const page = "../../docs/kernel-versions.md"

const head = `<!-- Made from libo2cb/kernelfault/faults.tsv: UPDATE_PAGE=1 go test ./libo2cb/kernelfault -->

# Kernel versions

These are the known faults of O2CB and OCFS2 in Linux. ` + "`o2cb_ctl doctor`" + ` names those that your kernel has and that can hang or reset your cluster, or [end its programs](programs.md#replace-a-file-that-is-in-use).

How to read the tables:

- A kernel has a fault from the version in the first column up to the one in the second.
- The second column begins with the version of mainline that fixes the fault. The others fix it in their stable series.
- A series that is not named may have the fault. "next" is a version after 7.3-rc7 whose number is not known.
- "none" means that no release had the fix when this version was made. A later kernel may have it: look for the commit in its changelog.
- The version 6.19 is [inferred](kernel-faults.md#24-a-removed-file-fails-on-other-nodes).
- Update the kernel if it has a fix. The tables give only other advice.
- Faults that Linux 5.4 no longer has are left out, because no supported distribution has an older kernel. ` + "`doctor`" + ` knows them too.
- "Seen" means that a test has shown the effect. The other effects are read from the commits.

Distributions use different version numbers:

| distribution | the stable version of your kernel |
|---|---|
| Debian | ` + "`/proc/version`" + ` |
| Ubuntu | ` + "`/proc/version_signature`" + ` |
| Oracle Linux | 5.15.0-4.70.2 is 5.15.70 |
| SUSE, older kernels of Oracle | they take single fixes: look for the title of the commit in ` + "`rpm -q --changelog kernel-default` (or `kernel-uek`)" + ` |
`

// subsystems are the headings of the page, in their order.
var subsystems = [][2]string{
	{"mount", "Mounting"}, {"nodemanager", "Nodes"}, {"heartbeat", "Heartbeat"}, {"quorum", "Quorum"}, {"o2net", "Network between nodes"},
	{"dlm", "Lock manager"}, {"dlmfs", "Locks of programs (dlmfs)"}, {"configfs", "configfs"}, {"debugfs", "debugfs"},
	{"stack_user", "Pacemaker stack"}, {"block", "Block devices"}, {"volume", "File system"},
}

// TestPage holds the page against the table. With UPDATE_PAGE=1 it writes the page.
func TestPage(t *testing.T) {
	want := pageText(t)
	if os.Getenv("UPDATE_PAGE") != "" {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is not what the table says: UPDATE_PAGE=1 go test ./libo2cb/kernelfault", page)
	}
}

func pageText(t *testing.T) string {
	rows := map[string][]string{}
	for line := range strings.Lines(text[strings.Index(text, "\n")+1:]) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if !slices.ContainsFunc(subsystems, func(s [2]string) bool { return s[0] == cells[2] }) {
			t.Errorf("faults.tsv: unknown subsystem %q", cells[2])
		}
		if isFixedBeforeOldest(cells[1]) {
			continue
		}
		from := cells[0]
		if from == "any" {
			from = "always"
		}
		advice := strings.TrimSpace(strings.ReplaceAll(cells[6], "Update the kernel.", ""))
		row := fmt.Sprintf("| %s | %s | %s | %s | %s |\n", from, cells[1], sentence(cells[5]), advice, strings.ReplaceAll(cells[4], "|", "\\|"))
		rows[cells[2]] = append(rows[cells[2]], row)
	}
	var b strings.Builder
	b.WriteString(head)
	for _, s := range subsystems {
		fmt.Fprintf(&b, "\n## %s\n\n| since | fixed in | effect | what to do | commit |\n|---|---|---|---|---|\n", s[1])
		b.WriteString(strings.Join(rows[s[0]], ""))
	}
	return b.String()
}

// isFixedBeforeOldest reports whether Linux 5.4, the kernel of Oracle Linux 8.3, has a fix. The first of the versions is mainline's.
func isFixedBeforeOldest(versions string) bool {
	var major, minor int
	if _, err := fmt.Sscanf(versions, "%d.%d", &major, &minor); err != nil {
		return false // "none" or "next"
	}
	return major < 5 || major == 5 && minor <= 4
}

// sentence writes a fragment as a table's cell has it.
func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] + "." }
