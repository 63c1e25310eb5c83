// SPDX-License-Identifier: Apache-2.0

package guestdisk

import (
	"os"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

func TestStoredLastStart(t *testing.T) {
	w := newWorld(t)
	stored.Unpack(t, "e525375/guest", w.dir)
	last, found := guestlock.Volume{Dir: w.dir}.LastStart(uuid)
	if !found || last.Host != "beta" || last.Time.Unix() != 1798000000 || last.Recorded {
		t.Errorf("got %+v, %t", last, found)
	}
}

// TestStoredRecord: the guest has got a snapshot and a second disk, and its definition has neither.
func TestStoredRecord(t *testing.T) {
	w := newWorld(t)
	stored.Unpack(t, "2d6f76d/guest", w.dir, "DIR", w.dir)
	w.write("base", "")
	w.must(os.Chtimes(w.dir+"/base", time.Time{}, time.Unix(0, 1799160002852075534))) // its stamp in the record
	w.overlay("top", "base")
	w.write("extra", "")
	if got, _ := w.next("vda=base"); got != "vda=top vdb=extra" {
		t.Errorf("the next boot has %s", got)
	}

	domain, err := guestlock.ParseDomain(w.domain("vda=base", false))
	w.must(err)
	content, host, err := w.host.SavedFirmware(domain, "/var/lib/libvirt/qemu/nvram/vm1_VARS.fd")
	if string(content) != "UEFI variables\n" || host != "beta" || err != nil {
		t.Errorf("the firmware is %q from %q: %v", content, host, err)
	}
}
