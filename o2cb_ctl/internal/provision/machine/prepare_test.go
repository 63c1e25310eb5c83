// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

func newStockMachine(t *testing.T) *fixture {
	f := newFixture(t)
	f.write("/proc/sys/kernel/panic", "0\n")
	f.write("/proc/sys/kernel/panic_on_oops", "0\n")
	return f
}

// TestAdministratorsSysctls: a value that the administrator has chosen stays, even if it is 0.
func TestAdministratorsSysctls(t *testing.T) {
	const both, onOops, panics = "kernel.panic kernel.panic_on_oops", "kernel.panic_on_oops", "kernel.panic"
	for _, c := range []struct {
		missing string
		files   []string // names and texts
	}{
		{both, nil},
		{both, []string{"/etc/sysctl.conf", "#kernel.panic = 0\n; kernel.panic_on_oops=0\nkernel.panic_on_warn=1\nvm.panic_on_oom=1\n"}},
		{both, []string{"/etc/sysctl.d/a.conf.dpkg-old", "kernel.panic=0", "/proc/cmdline", "softlockup_panic=1 panic_on_warn=1"}},
		{both, []string{"/usr/lib/sysctl.d/a.conf", "kernel.panic=0", "/etc/sysctl.d/a.conf", ""}},
		{onOops, []string{"/etc/sysctl.conf", "\tkernel.panic = 0\r\n"}},
		{onOops, []string{"/run/sysctl.d/a.conf", "kernel/panic=0"}},
		{onOops, []string{"/lib/sysctl.d/a.conf", "/kernel/panic=0"}},
		{panics, []string{"/usr/local/lib/sysctl.d/a.conf", "-kernel.panic_on_oops=0"}},
		{"", []string{"/usr/lib/sysctl.d/a.conf", "kernel.panic*=0"}},
		{onOops, []string{"/proc/cmdline", "quiet panic=0"}},
		{panics, []string{"/proc/cmdline", "sysctl.kernel/panic-on-oops=0"}},
		{onOops, []string{"/proc/sys/kernel/panic", "-1\n"}},
		{"", []string{SysctlFile, ""}},
	} {
		f := newStockMachine(t)
		for file := range slices.Chunk(c.files, 2) {
			f.write(file[0], file[1])
		}
		if got := strings.Join(slices.Sorted(maps.Keys(f.missingPreparation().Sysctls)), " "); got != c.missing {
			t.Errorf("with %q it would set %q, want %q", c.files, got, c.missing)
		}
	}
}

func TestPrepareSendBuffer(t *testing.T) {
	const running, raised = "/proc/sys/net/ipv4/tcp_wmem", "4096 2097152 4194304\n"
	f := newStockMachine(t)
	f.write(running, "4096 16384 4194304\n")
	f.write("/etc/sysctl.conf", "net.ipv4.tcp_wmem = 4096 16384 4194304\n")
	if p := f.missingPreparation(); len(p.Sysctls) != 2 || len(p.BufferFixes) != 1 || !strings.Contains(p.BufferFixes[0], ">>/etc/sysctl.conf") {
		t.Errorf("beside the administrator's value it would do %+v", p)
	}
	f.write("/etc/sysctl.conf", "")
	f.must(f.Prepare(t.Context(), f.missingPreparation()))
	if f.read(running) != raised || !strings.HasSuffix(f.read(SysctlFile), "\nnet.ipv4.tcp_wmem = "+raised) {
		t.Errorf("the kernel has %q, and the file %q", f.read(running), f.read(SysctlFile))
	}
}

func TestPrepare(t *testing.T) {
	const own = "# mine\nO2CB_NODE=alpha\nO2CB_STORAGE_FENCING=true\nOTHER=1\n"
	for old, want := range map[string]string{"": settings.Template(), own: own, "# driver." + debianAdvice + "\n" + own: "# driver.\n" + own} {
		f := newStockMachine(t)
		if old != "" {
			f.write(debianSettings, old)
		}
		p := f.missingPreparation()
		for range 2 { // as after two calls that have looked at the same time
			f.must(f.Prepare(t.Context(), p))
		}
		if got := f.read(SettingsFile); got != want {
			t.Errorf("%q has become %q", old, got)
		}
		_, err := settings.Edit(t.Context(), f.path(SettingsFile), settings.Change{Variable: settings.Node, Value: "beta"},
			settings.Change{Variable: settings.Enabled, Value: "true"})
		f.must(err) // and the old file follows
		if _, path, findings, err := settings.LoadMachine(f.root); path != f.path(SettingsFile) || err != nil ||
			slices.ContainsFunc(findings, func(f settings.Finding) bool { return f.Code == settings.CodeUnreadFile }) {
			t.Errorf("%s is used: %v, %v", path, findings, err)
		}
		f.write(debianSettings, strings.Replace(f.read(debianSettings), "=beta", "=gamma", 1))
		if _, _, findings, _ := settings.LoadMachine(f.root); strings.Contains(old, "alpha") &&
			!slices.ContainsFunc(findings, func(f settings.Finding) bool { return f.Code == settings.CodeUnreadFile }) {
			t.Errorf("an edit of the old file is not reported: %v", findings)
		}
		if got := f.read(SysctlFile) + f.read("/proc/sys/kernel/panic") + f.read("/proc/sys/kernel/panic_on_oops"); !strings.HasSuffix(got, "\nkernel.panic = 30\nkernel.panic_on_oops = 1\n30\n1\n") {
			t.Errorf("the file and the running values are %q", got)
		}
		if p := f.missingPreparation(); p.MoveSettings || len(p.Sysctls) > 0 {
			t.Errorf("a second run would do %+v", p)
		}
	}
}

// TestMoveLinkedSettings: the target of a link may belong to other machines too.
func TestMoveLinkedSettings(t *testing.T) {
	f := newStockMachine(t)
	f.write("/etc/default/shared", "O2CB_ENABLED=true\n")
	f.must(os.Symlink("shared", f.path(debianSettings)))
	f.must(f.Prepare(t.Context(), f.missingPreparation()))
	if got := f.read(SettingsFile) + f.read("/etc/default/shared"); got != "O2CB_ENABLED=true\nO2CB_ENABLED=true\n" {
		t.Errorf("the new file and the target have %q", got)
	}
}
