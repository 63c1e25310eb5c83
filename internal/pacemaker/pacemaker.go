// SPDX-License-Identifier: Apache-2.0

// Package pacemaker recognises what a cluster of Pacemaker leaves behind, and says how to migrate it.
package pacemaker

import (
	"os"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/shellword"
)

// ConvertVolume says how to change a volume of the stack pcmk or cman to o2cb. tunefs.ocfs2 copies the stack
// and the name of the running cluster, and "online" also undoes a switch of the kernel's stack.
func ConvertVolume(device string) string {
	return "to convert it, unmount it on all nodes, then type on one node: o2cb_ctl online && tunefs.ocfs2 --update-cluster-stack " + shellword.Quote(device)
}

// LockManagerRuns reports whether dlm_controld has set up the kernel of the machine at root. The volumes of the
// stacks pcmk and cman need it.
func LockManagerRuns(root string) bool { return exists(root, "sys/kernel/config/dlm/cluster") }

// HasRun reports whether the machine at root has the configuration of a Pacemaker, which outlives its package.
func HasRun(root string) bool { return exists(root, "var/lib/pacemaker/cib") }

func exists(root, path string) bool {
	_, err := os.Stat(filepath.Join(root, path))
	return err == nil
}
