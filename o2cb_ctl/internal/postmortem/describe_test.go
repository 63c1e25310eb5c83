// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const lockInUse = "(clinit,7,0):dlmfs_unlink:10 ERROR: unlink h.beta, error -16 from destroy"

// TestPowerCutAfterLastLine: the end has the time of the last heartbeat, and a harmless error is no evidence.
func TestPowerCutAfterLastLine(t *testing.T) {
	v := answer(t, Machine{Name: "beta", Journal: journalOf([]testLine{kernelMessage(440, lockInUse)})})
	last := v.EndTime().Sub(start).Seconds() + 20
	v.AddPeerLogs(peerLogs(testLine{last + 24, "o2hbmonitor", "Node beta has written no heartbeat to /dev/dm-0 since " + wrote(last)}, kernelMessage(last+31, betaIdle)), "1")
	if !v.At.Equal(timeAt(last)) || strings.Contains(fmt.Sprint(v.Evidence), "unlink") {
		t.Errorf("want the end at %v: %s\n%v", timeAt(last), v.Summary, v.Evidence)
	}
}

func TestFsckOnlyForFileSystem(t *testing.T) {
	for file, want := range map[string]bool{"dlm/dlmast.c": false, "dlmfs/userdlm.c": false, "cluster/tcp.c": false, "dlmglue.c": true, "alloc.c": true} {
		log := logOf("(worker,7,0):ocfs2_check:10 ERROR: bug expression: !lock", "kernel BUG at fs/ocfs2/"+file+":10!")
		if v := Explain(stamped(time.RFC3339Nano)(log))[0]; v.Cause != Oops || strings.Contains(v.Fix, "fsck") != want {
			t.Errorf("%s: %s: %s", file, v.Cause, v.Fix)
		}
	}
}

// TestPanicAfterEviction: this BUG is deliberate, so no update of the kernel prevents it.
func TestPanicAfterEviction(t *testing.T) {
	log := logOf("(dlm_thread,77,0):dlm_send_proxy_ast_msg:460 ERROR: sent AST to node 0, it thinks this node is dead!",
		"kernel BUG at fs/ocfs2/dlm/dlmast.c:462!", "Kernel panic - not syncing: Fatal exception")
	for _, lines := range []int{2, 3} {
		v := verdict(t, stamped(time.RFC3339Nano)(log[:lines]))
		if !strings.Contains(v.Summary, "declared this one dead") || !strings.Contains(v.Fix, "no heartbeat") {
			t.Errorf("%d lines: %s: %s", lines, v.Summary, v.Fix)
		}
	}
}

func TestWitnessAdvice(t *testing.T) {
	for mode, want := range map[WitnessMode]string{WitnessOn: checkNetwork, WitnessOff: "run clinit on all nodes.", WitnessDryRun: "dry-run from O2CB_KNOWN_CONNECTIONS on all nodes.", "": "doctor."} {
		v := answer(t, Machine{Name: "beta", Journal: journalOf(nil), Witness: mode})
		if v.AddPeerLogs(neighbours["split"].views, "1"); !strings.HasSuffix(v.Fix, want) {
			t.Errorf("%q: %s", mode, v.Fix)
		}
	}
}
