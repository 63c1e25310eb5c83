// SPDX-License-Identifier: Apache-2.0

// Package pacemaker recognises the files and the kernel state of a Pacemaker cluster, and says how to migrate from
// it.
package pacemaker

import (
	"errors"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// ConvertVolume says how to change a volume of the stack pcmk or cman to o2cb. tunefs.ocfs2 copies the stack
// and the name of the running cluster, and "online" also undoes a switch of the kernel's stack.
func ConvertVolume(device string) string {
	return "to convert it, unmount it on all nodes, then type on one node: o2cb_ctl online && tunefs.ocfs2 --update-cluster-stack " +
		shellword.Quote(device)
}

// LockManagerRuns reports whether dlm_controld has set up the kernel of the machine at root. The volumes of the
// stacks pcmk and cman need it.
func LockManagerRuns(root string) bool {
	return smallfile.Exists(filepath.Join(root, "sys/kernel/config/dlm/cluster"))
}

// HasRun reports whether the machine at root has the configuration of a Pacemaker, which outlives its package.
func HasRun(root string) bool { return smallfile.Exists(filepath.Join(root, "var/lib/pacemaker/cib")) }

// Advice is what to do with a file that Recognise knows.
const Advice = "convert it by hand: the page migrate.md of the manual shows how"

// forms matches a line that occurs only in the files of Pacemaker's tools and of Corosync. Its nth group matches
// the nth element of kinds.
var forms = lazy.Regexp(`(?m)^[ \t]*(?:` +
	`(<(?:.*<)?(?:cib|crm_config|primitive|rsc_location|rsc_order|rsc_colocation)[\s>])|` +
	`(primitive[ \t]+[\w.-]+[ \t]+[\w@]|node \d+: \S|property (?:cib-bootstrap-options:|\$id=)|(?:sudo )?crm configure )|` +
	`(Resource: \S+ \(class=|(?:Corosync|Pacemaker) Nodes:|(?:sudo )?pcs (?:-f \S+ )?(?:resource|stonith|constraint|property|cluster) \w)|` +
	`(totem\s*\{))`)

var kinds = []string{"a CIB of Pacemaker", "a configuration of Pacemaker from crm",
	"a configuration of Pacemaker from pcs", "a configuration of Corosync"}

// Recognise says which file of Pacemaker or Corosync a text in UTF-8 is, or returns "".
func Recognise(text string) string {
	for i, group := range forms().FindStringSubmatch(text) {
		if i > 0 && group != "" {
			return kinds[i-1]
		}
	}
	return ""
}

// Refuse returns the error of an importer for a text that Recognise knows, and otherwise nil.
func Refuse(text string) error {
	if kind := Recognise(text); kind != "" {
		return errors.New(kind + " cannot be imported; " + Advice)
	}
	return nil
}
