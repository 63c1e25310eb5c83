// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

// tpmWorld has two hosts and a guest with a TPM.
func tpmWorld(t *testing.T) (w *world, alpha, beta *machine, g guest) {
	w = newWorld(t)
	return w, w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"), "<tpm><backend type='emulator' version='2.0'/></tpm>")
}

func (m *machine) tpm(g guest) string {
	return m.path("var/lib/libvirt/swtpm", g.uuid, "tpm2/tpm2-00.permall")
}

// run makes the guest run and change its TPM, and waits for the copy.
func (m *machine) run(g guest, state string) {
	m.w.write(m.tpm(g), state)
	m.w.write(m.path(guestlock.RunDir, g.name+".xml"), "<domstatus state='running'>"+g.xml()+"</domstatus>")
	d, err := guestlock.ParseDomain([]byte(g.xml()))
	m.w.must(err)
	m.w.await("the copy of the TPM", func() bool {
		saved, host, _ := m.SavedFirmware(d, d.Firmware[0])
		return string(saved) == state && host == m.Name()
	})
}

// startsWith starts the guest, and checks the state of its TPM.
func (m *machine) startsWith(g guest, want string) {
	m.w.Helper()
	m.w.must(m.start(g))
	if got, err := os.ReadFile(m.tpm(g)); string(got) != want {
		m.w.Fatalf("the TPM on %s has %q (%v), want %q", m.Name(), got, err, want)
	}
}

func TestTPMFollowsTheGuest(t *testing.T) {
	w, alpha, beta, g := tpmWorld(t)
	w.write(beta.tpm(g), "only on beta")
	w.must(alpha.start(g))
	alpha.run(g, "first")
	beta.refuses(g, "it runs on alpha")
	w.write(alpha.tpm(g), "at the shutdown")
	alpha.stop(g)
	w.must(os.Remove(alpha.tpm(g))) // as libvirt does for a transient guest
	alpha.startsWith(g, "at the shutdown")
	alpha.stop(g)

	w.write(alpha.tpm(g), "not copied before a power cut")
	alpha.startsWith(g, "not copied before a power cut")
	alpha.run(g, "second")
	alpha.stop(g)
	beta.startsWith(g, "second")
	beta.run(g, "third")
	beta.stop(g)
	alpha.startsWith(g, "third")
	w.wantKept(g, "at the shutdown", "only on beta")
}

func TestBlankTPMFromAnOlderHost(t *testing.T) {
	w, alpha, _, g := tpmWorld(t)
	w.must(alpha.start(g))
	alpha.run(g, "real")
	alpha.stop(g)
	w.write(guestlock.Volume{Dir: w.volume}.Path(g.uuid, "last"), `{"host":"beta","time":"2020-01-01T00:00:00Z"}`)
	alpha.receive(g)
	alpha.run(g, "blank")
	w.wantKept(g, "real")
}

// wantKept checks which replaced files the hook has kept.
func (w *world) wantKept(g guest, want ...string) {
	w.Helper()
	kept, _ := filepath.Glob(guestlock.Volume{Dir: w.volume}.Path(g.uuid, "firmware.*.permall.*"))
	for i, path := range kept {
		text, _ := os.ReadFile(path)
		kept[i] = string(text)
	}
	if !slices.Equal(kept, want) {
		w.Errorf("kept %q, want %q", kept, want)
	}
}

func TestTPMInMigrations(t *testing.T) {
	w, alpha, beta, g := tpmWorld(t)
	w.must(alpha.start(g))
	alpha.run(g, "real")
	w.write(beta.tpm(g), "only on beta")
	beta.receive(g)
	w.wantKept(g, "only on beta")
	w.write(beta.tpm(g), "blank")
	alpha.run(g, "changed during the migration")
	alpha.stop(g) // the source dies, so the guest never runs on beta
	w.must(beta.protect(t.Context(), g.name))
	beta.stop(g)
	beta.startsWith(g, "changed during the migration")
	beta.run(g, "on beta")

	alpha.receive(g)
	beta.stop(g)
	alpha.run(g, "arrived")
}

func TestCopyOfTPMIsNoLink(t *testing.T) {
	w, alpha, beta, g := tpmWorld(t)
	w.must(alpha.start(g))
	alpha.run(g, "real")
	alpha.stop(g)
	saved := guestlock.Volume{Dir: w.volume}.Path(g.uuid, guestlock.FirmwareCopy("alpha", alpha.tpm(g)))
	if os.Geteuid() == 0 {
		w.must(os.Chown(saved, 65534, -1))
		beta.refuses(g, "chown -R root: ")
		w.must(os.Chown(w.image("a"), 65534, -1))
		beta.startsWith(g, "real")
		beta.stop(g)
	}
	w.must(os.Remove(saved))
	w.must(os.Symlink(w.image("a"), saved))
	beta.refuses(g, saved)
}

// TestTPMOutlastsASlowHolder: libvirt deletes the TPM of a transient guest as soon as the hook returns.
func TestTPMOutlastsASlowHolder(t *testing.T) {
	w, alpha, beta, g := tpmWorld(t)
	w.must(alpha.start(g))
	alpha.run(g, "first")
	pid := alpha.readReport(g.uuid).PID
	w.must(unix.Kill(pid, unix.SIGSTOP)) // as if it waited for the volume
	w.write(alpha.tpm(g), "at the shutdown")
	alpha.crash(g)
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if alpha.Hook(expired, "release", strings.NewReader(g.xml()), io.Discard) == nil {
		t.Error("the hook has not given up")
	}
	removeErr := os.Remove(alpha.tpm(g))
	w.must(errors.Join(removeErr, unix.Kill(pid, unix.SIGCONT)))
	w.await("the keeper exits", func() bool { return !alpha.hasHolder(g.uuid) })
	beta.startsWith(g, "at the shutdown")
	if left, _ := filepath.Glob(alpha.statePath(g.uuid, ".*")); len(left) > 0 {
		t.Errorf("the keeper has left %q", left)
	}
}
