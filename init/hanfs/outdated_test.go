// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"os"
	"testing"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/state"
)

// TestRecordExports: only a change on one node marks lines as replaced. Otherwise a move to a node with an old file
// would make that file win on all nodes.
func TestRecordExports(t *testing.T) {
	f := newFixture(t, "nfs")
	dir := state.Dir(f.path("state"))
	f.must(os.Mkdir(string(dir), 0o711))
	wide, _ := f.configure("EXPORT=/srv/a 192.0.2.7 192.0.2.8")
	narrow, _ := f.configure("EXPORT=/srv/a 192.0.2.8")
	expect := func(what string, wideReplaced, narrowReplaced bool) state.Served {
		t.Helper()
		served, err := dir.Served()
		f.must(err)
		_, gotWide := served.Replaced[exportsSum(wide.Exports)]
		_, gotNarrow := served.Replaced[exportsSum(narrow.Exports)]
		if gotWide != wideReplaced || gotNarrow != narrowReplaced {
			t.Errorf("after %s the record is %+v", what, served)
		}
		return served
	}
	f.recordExports(dir, wide)
	f.recordExports(dir, wide)
	expect("a restart", false, false)
	f.recordExports(dir, narrow)
	served := expect("an edit", true, false)

	served.Node = "another node"
	f.must(dir.RecordServed(served))
	f.recordExports(dir, wide)
	expect("a move to a node whose file has changed", false, false)
	f.expect("the record", "")
}

// TestExportedRecord: a client that can write to STATE must not choose the exports.
func TestExportedRecord(t *testing.T) {
	f := newFixture(t, "nfs")
	if s, _ := f.configure("EXPORT=" + f.root + " *(rw,no_root_squash)"); f.trustsRecord(s) {
		t.Error("the record is trusted although STATE is exported")
	}
}
