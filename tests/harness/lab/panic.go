// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"regexp"
	"strings"
)

// CoreCrash starts the message with which a failed test reports that the kernel of a guest has crashed
// outside its modules. OCFS2, NBD and NFS are modules, and no program should be able to crash the rest.
const CoreCrash = "lab: the guest's kernel has crashed outside its modules"

var (
	moduleFrame = regexp.MustCompile(`\+0x[0-9a-f]+/0x[0-9a-f]+ \[\w+\]`)
	// For a BUG, User Mode Linux gives only "BUG!" as the reason. The place is in the line before.
	bugPlace = regexp.MustCompile(`BUG: failure at .*`)
	// A test or the product can cause these panics.
	provokedPanic = regexp.MustCompile(`(?i)sysrq|kill init|memory\b.*(killable|panic_on_oom)|deadlocked on memory`)
)

// lastPanic returns the reason for the last panic on a console, or "". core is true if the kernel's
// own code has failed: the panic was not provoked, and no trace on the console names a module.
func lastPanic(console string) (reason string, core bool) {
	const prefix = "Kernel panic - not syncing: "
	at := strings.LastIndex(console, prefix)
	if at < 0 {
		return "", false
	}
	reason, _, _ = strings.Cut(console[at+len(prefix):], "\n")
	reason = strings.TrimSpace(reason)
	core = !provokedPanic.MatchString(reason) && !moduleFrame.MatchString(console)
	if place := bugPlace.FindString(console[:at]); place != "" {
		reason = strings.TrimSpace(place)
	}
	return reason, core
}

// logPanic logs why the node's kernel has panicked, if it has. The end of the console shows only the trace.
func (n *Node) logPanic() {
	console, _ := os.ReadFile(n.console) // the test has failed already
	switch reason, core := lastPanic(string(console)); {
	case core:
		n.cluster.tb.Logf("%s: %s: %s", CoreCrash, n.name, reason)
	case reason != "":
		n.cluster.tb.Logf("lab: the kernel of %s has panicked: %s", n.name, reason)
	}
}
