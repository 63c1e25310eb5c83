// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"os"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

// save writes a file with a guest's memory, dated a minute ago, and opens it.
func (m *machine) save(g guest, name string) *os.File {
	path := m.path("var/lib/libvirt/qemu", name)
	m.w.write(path, "LibvirtQemudSave\x00\x00"+g.xml())
	m.w.must(os.Chtimes(path, time.Time{}, time.Now().Add(-time.Minute)))
	f, err := os.Open(path)
	m.w.must(err)
	m.w.Cleanup(func() { f.Close() })
	return f
}

// restoring makes the call with which libvirt begins a restore.
func (m *machine) restoring(g guest) guest {
	_, err := m.call("restore", g.xml())
	m.w.must(err)
	return g
}

func TestStaleMemory(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	alpha.save(g, "save/vm1.save")
	beta.daemon("echo; read line")
	w.must(beta.start(g))
	beta.stop(g)
	alpha.refuses(alpha.restoring(g), "virsh managedsave-remove vm1") // although no process has the file open
	saved := alpha.save(g, "memory")
	alpha.daemon("echo; read line", saved)
	alpha.refuses(alpha.restoring(g), "it has run on beta since its memory was saved to "+saved.Name())
	w.must(alpha.start(alpha.restoring(w.guest(2, w.disk("b")))))
	w.must(os.Chtimes(saved.Name(), time.Time{}, time.Now()))
	w.must(alpha.start(alpha.restoring(g)))
}

// libvirt has already killed QEMU when it calls "prepare" for a revert.
func TestRevertToASnapshotWithMemory(t *testing.T) {
	w := newWorld(t)
	alpha, g := w.machine("alpha"), w.guest(1, w.disk("a"))
	w.must(alpha.start(g))
	alpha.restoring(g) // libvirt refuses it, because the guest runs
	alpha.daemon("echo; read line", alpha.save(g, "snapshot"))
	alpha.stop(g)
	w.must(alpha.start(g))
}

func TestRevertToAnOlderImage(t *testing.T) {
	w := newWorld(t)
	alpha, old := w.machine("alpha"), w.withImage("a")
	w.must(alpha.start(old))
	w.awaitRecord(old, "a")
	alpha.stop(w.withImage("b"))
	memory := alpha.save(old, "memory")
	w.must(os.Chtimes(memory.Name(), time.Time{}, time.Now()))
	alpha.daemon("echo; read line", memory)
	alpha.refuses(old, "vda last used") // the memory belongs to no snapshot

	w.write(alpha.path("var/lib/libvirt/qemu/snapshot/vm1/first.xml"),
		"<domainsnapshot><memory snapshot='external' file='"+memory.Name()+"'/></domainsnapshot>")
	alpha.refuses(alpha.restoring(old), "vda last used") // virsh restore would write to the backing file
	w.must(os.Chtimes(w.image("a"), time.Time{}, time.Now().Add(2*snapshotTime)))
	alpha.refuses(old, "vda last used") // the image no longer matches the memory
	w.must(os.Chtimes(w.image("a"), time.Time{}, time.Now()))
	w.must(alpha.start(old))
}

func TestFailedRestoreDoesNotAffectTheNextStart(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	alpha.save(g, "save/vm1.save")
	w.must(beta.start(g))
	alpha.refuses(alpha.restoring(g), "it runs on beta")
	beta.stop(g)
	w.must(alpha.start(g)) // virsh create
	alpha.stop(g)

	alpha.receive(alpha.restoring(g))
	alpha.stop(g)

	alpha.restoring(g)
	w.must(os.Chtimes(alpha.statePath(g.uuid, ".restore"), time.Time{}, time.Now().Add(-2*ticketLife)))
	w.must(alpha.start(g))
}

func TestStaleMemoryAfterFailures(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	w.must(beta.start(g))
	beta.stop(g)
	alpha.daemon("echo; read line", alpha.save(g, "memory"))

	alpha.restoring(g) // libvirt then waits for the volume
	w.must(os.Chtimes(alpha.statePath(g.uuid, restoreHint), time.Time{}, time.Now().Add(-2*ticketLife)))
	alpha.refuses(g, "it has run on beta since")

	w.write(guestlock.Volume{Dir: w.volume}.Path(g.uuid, "last"), "")
	alpha.refuses(alpha.restoring(g), "it has run on a host since")
}
