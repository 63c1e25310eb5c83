// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestdisk"
)

func (w *world) withImage(name string) guest { return w.guest(1, w.disk(name, "<target dev='vda'/>")) }

func (w *world) awaitRecord(g guest, image string) {
	w.await("the record of "+image, func() bool {
		text, _ := os.ReadFile(w.volume + "/.o2cb-guests/" + g.uuid + "/disks")
		return strings.Contains(string(text), "/"+image+`"`)
	})
}

func TestStartWithAReplacedImage(t *testing.T) {
	w := newWorld(t)
	alpha, beta, old := w.machine("alpha"), w.machine("beta"), w.withImage("a")
	w.must(alpha.start(old))
	w.awaitRecord(old, "a")
	alpha.setStatus(w.withImage("b"), "")
	w.awaitRecord(old, "b")
	alpha.stop(w.withImage("c")) // only the release has the last change
	beta.refuses(old, "vda last used "+w.image("c"))
	beta.refuses(w.withImage("b"), "o2cb_ctl libvirt accept")
	_, err := guestdisk.Accept(beta.Host.Host, []byte(old.xml()), nil, false)
	w.must(err)
	w.must(beta.start(old))
	if _, err := guestdisk.Accept(alpha.Host.Host, []byte(old.xml()), nil, false); err == nil {
		t.Error("the images of a running guest were changed")
	}
}

// A migration that fails must not hide that an older version has run the guest.
func TestFailedMigrationFromAnOlderHost(t *testing.T) {
	w := newWorld(t)
	alpha, g := w.machine("alpha"), w.withImage("a")
	w.must(alpha.start(g))
	w.awaitRecord(g, "a")
	alpha.stop(g)
	w.write(w.volume+"/.o2cb-guests/"+g.uuid+"/last", `{"host":"beta","time":"2020-01-01T00:00:00Z"}`)
	alpha.job = "<job async='migration in'/>"
	alpha.receive(g)
	alpha.stop(g)
	alpha.job = ""
	alpha.refuses(g, "an older o2cb")
	alpha.receive(g)
	w.await("the record", func() bool {
		r, err := guestdisk.Verify(alpha.Host.Host, []byte(g.xml()))
		return r == nil && err == nil
	})
}
