// SPDX-License-Identifier: Apache-2.0

package machine

import (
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

func TestPrepareSendBuffer(t *testing.T) {
	const running, raised = "/proc/sys/net/ipv4/tcp_wmem", "4096 2097152 4194304"
	f := newStockMachine(t)
	f.write(running, "4096 16384 4194304\n")
	f.write("/etc/sysctl.conf", "net.ipv4.tcp_wmem = 4096 16384 4194304\n")
	if p := f.missingPreparation(); len(p.Sysctls) != 2 || len(p.BufferFixes) != 1 || !strings.Contains(p.BufferFixes[0], ">>/etc/sysctl.conf") {
		t.Errorf("beside the administrator's value it would do %+v", p)
	}
	f.write("/etc/sysctl.conf", "")
	if p := f.missingPreparation(); p.Sysctls["net.ipv4.tcp_wmem"] != raised || len(p.BufferFixes) > 0 {
		t.Errorf("with the default it would do %+v", p)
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
		if p := f.missingPreparation(); p.MoveSettings {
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
