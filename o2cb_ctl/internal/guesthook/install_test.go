// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"os"
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// install does what an installation or an upgrade does.
func (m *machine) install() {
	m.w.Helper()
	m.w.must(m.Install(reexec.Program))
	// Activate would give up after 10 s on a busy machine.
	if !m.disabled() {
		m.enable()
	}
}

// recordAsReleased does to the volume what "libvirt enable" of 0.6.0 does on a host.
func (w *world) recordAsReleased(host string) {
	v := guestlock.Volume{Dir: w.volume}
	w.must(v.MakeDirectory(recordsDir))
	w.must(os.WriteFile(v.Path(recordsDir, host), nil, 0o600))
}

func TestDisableLasts(t *testing.T) {
	w := newWorld(t)
	alpha, g := w.machine("alpha"), w.guest(1, w.disk("a"))
	alpha.launch(g)
	alpha.install()
	if !alpha.Enabled() || alpha.only().State != Protected {
		t.Fatalf("after the installation: %+v", alpha.only())
	}
	alpha.perform(alpha.Disable(t.Context()))
	w.must(alpha.Install(reexec.Program))
	w.must(alpha.Activate(t.Context(), reexec.Program))
	if alpha.Enabled() || alpha.hasHolder(g.uuid) {
		t.Error("an upgrade has enabled the hook")
	}
	alpha.enable()
	w.must(os.Remove(alpha.path(guestlock.HookFile)))
	w.must(alpha.Install(reexec.Program))
	if !alpha.Enabled() {
		t.Error("after enable, an installation does not write the hook")
	}
}

func TestSELinuxGetsNoNewHook(t *testing.T) {
	w := newWorld(t)
	alpha := w.machine("alpha")
	w.write(alpha.path("proc/self/attr/current"), "system_u:system_r:rpm_script_t:s0")
	w.must(alpha.Install(reexec.Program))
	w.must(alpha.Activate(t.Context(), reexec.Program))
	if alpha.Enabled() {
		t.Error("the installation has written a hook that libvirt may be unable to run")
	}
	alpha.enable()
	if !alpha.wantsHook() {
		t.Error("an upgrade would not renew the hook")
	}
}

func TestUninstall(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	alpha.install()
	w.must(alpha.start(g))
	if _, err := alpha.Uninstall(t.Context(), "/usr/local/sbin/o2cb_ctl"); err != nil || !alpha.Enabled() {
		t.Errorf("the removal of another copy has removed the hook: %v", err)
	}
	_, err := alpha.Uninstall(t.Context(), reexec.Program)
	w.must(err)
	if _, err := os.Stat(alpha.path("etc/libvirt")); err == nil || alpha.disabled() {
		t.Error("the removal has left a file")
	}
	beta.refuses(g, "it runs on alpha:")
}

func TestRecordsEndWithTheUpgrade(t *testing.T) {
	w := newWorld(t)
	alpha, beta := w.machine("alpha"), w.machine("beta")
	const cluster = "cluster:\n\tname = web\n\tnode_count = 2\n\n" +
		"node:\n\tname = Alpha.example.org\n\tcluster = web\n\tnumber = 0\n\tip_address = 192.0.2.1\n\tip_port = 7777\n\n" +
		"node:\n\tname = beta\n\tcluster = web\n\tnumber = 1\n\tip_address = 192.0.2.2\n\tip_port = 7777\n"
	w.write(alpha.path("etc/ocfs2/cluster.conf"), cluster)
	w.write(beta.path("etc/ocfs2/cluster.conf"), cluster)
	want := func(when string, hosts, missing []string) {
		t.Helper()
		s, err := alpha.Survey(t.Context())
		if err != nil || !slices.Equal(s.Hosts, hosts) || !slices.Equal(s.Without([]string{"beta"}), missing) {
			t.Fatalf("%s: %+v, %v", when, s, err)
		}
	}
	alpha.install()
	w.must(alpha.start(w.guest(1, w.disk("a"))))
	want("in a new cluster", nil, nil)
	w.recordAsReleased("alpha")
	alpha.install()
	want("beta has 0.6.0", []string{"alpha"}, []string{"beta"})
	w.recordAsReleased("beta")
	alpha.perform(alpha.Disable(t.Context()))
	want("alpha has disabled the hook", []string{"beta"}, nil)
	alpha.enable()
	want("beta has 0.6.0 and the hook", []string{"alpha", "beta"}, nil)
	beta.install()
	want("after the upgrade", nil, nil)
}

func TestImagesAreHidden(t *testing.T) {
	w := newWorld(t)
	modes := map[string][2]os.FileMode{"new": {0o644, 0o600}, "group": {0o664, 0o660}, "backup": {0o640, 0o640}, "iso": {0o644, 0o644}}
	for name, mode := range modes {
		w.must(os.Chmod(w.image(name), mode[0]))
	}
	w.must(w.machine("alpha").start(w.guest(1, w.disk("new"), w.disk("group"), w.disk("backup"), w.disk("iso", "<readonly/>"))))
	for name, mode := range modes {
		if info, err := os.Stat(w.image(name)); err != nil || info.Mode() != mode[1] {
			t.Errorf("%s: %v, %v", name, info.Mode(), err)
		}
	}
}
