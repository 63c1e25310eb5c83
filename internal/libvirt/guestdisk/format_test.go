// SPDX-License-Identifier: Apache-2.0

package guestdisk

import (
	"bytes"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

func TestRawDiskOfAnotherGuest(t *testing.T) {
	w := newWorld(t)
	other := bytes.Replace(w.domain("vda=other.raw vdb=clone", true), []byte("11111111"), []byte("99999999"), 1)
	w.must(Follow(w.host, guestlock.Live{XML: other}, Booted))
	w.play("boot vda=a; overlay other.raw -> a; virsh vda=a -> ok; boot vda=a -> vda=a")
	w.play("overlay clone -> a; boot vda=a -> refused: clone is an overlay of a")
}

func TestOverlayNamedAsRaw(t *testing.T) {
	for script, refused := range map[string]bool{
		"overlay b -> a.raw":                     true,
		"overlay b -> a.raw; live vda=b<a.raw":   true,
		"live vda=b<a.raw; write b -> converted": false,
		"write c; overlay b -> c":                false, // a new raw disk can have any data
	} {
		w := newWorld(t)
		w.play("boot vda=a.raw; " + script)
		edited := bytes.Replace(w.domain("vda=b", false), []byte("'qcow2'"), []byte("'raw'"), 1)
		refusal, err := Verify(w.host, edited)
		w.must(err)
		if advised := refusal != nil && strings.Contains(refusal.Fix("vm1.xml", ""), "with driver type qcow2"); advised != refused {
			t.Errorf("%s: the check returns %v", script, refusal)
		}
		if _, err := Accept(w.host, edited, nil, false); (err != nil) != refused {
			t.Errorf("%s: accept returns %v", script, err)
		}
		if refused {
			w.play("accept vda=b -> vda; boot vda=b -> vda=b")
		}
	}
}
