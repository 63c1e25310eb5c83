// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// TestOtherProgram: a disk that Pacemaker's fence_scsi has reserved can be mounted, and is left alone.
func TestOtherProgram(t *testing.T) {
	for _, own := range []key{0, idOf("web").key(0, time.Now())} {
		o := outcome{facts: facts{foreign: []key{0x1234}, reserved: true, otherType: true, own: own, mounted: true, inUse: true, usedOwn: true, wanted: true}}
		if a := next(o.facts); a.verb != none {
			t.Errorf("action %v", a)
		}
		if err := o.checkUsable(host.Disk{}, nil); err != nil {
			t.Error(err)
		}
		if d := describe(o, nil, nil, off, ""); d.State != Unsupported {
			t.Errorf("state %s", d.State)
		}
	}
}

// TestKeyLayout: nodes with other versions must read the same from a key.
func TestKeyLayout(t *testing.T) {
	k := idOf("web").key(17, time.Unix(0x6b49d200, 0))
	if k.String() != "0xcb3851116b49d200" || k.node() != 17 || k.cluster() != idOf("web") || !k.hasPrefix() {
		t.Errorf("key %v of node %d", k, k.node())
	}
}
