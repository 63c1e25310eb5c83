// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"strings"
	"testing"
)

// The error for missing modules names the package of this distribution, or says to reboot.
func TestMissingModuleNamesThePackage(t *testing.T) {
	for name, tt := range map[string]struct{ release, distribution, says string }{
		"Debian, cloud":   {"6.1.0-58-cloud-amd64", "ID=debian\n", "apt install linux-image-amd64, and reboot"},
		"Debian":          {"6.1.0-58-amd64", "ID=debian\n", "apt install --reinstall linux-image-6.1.0-58-amd64"},
		"made of Debian":  {"6.1.0-58-cloud-arm64", "ID=devuan\nID_LIKE=debian\n", "linux-image-arm64"},
		"Ubuntu 26.04":    {"7.0.0-14-generic", "ID=ubuntu\nID_LIKE=debian\n", "linux-modules-7.0.0-14-generic"},
		"Ubuntu":          {"6.8.0-31-generic", "NAME=\"Ubuntu\"\nID=ubuntu\nID_LIKE=debian\n", "linux-modules-extra-6.8.0-31-generic"},
		"Oracle, UEK":     {"5.15.0-100.96.32.el9uek.x86_64", "ID=\"ol\"\nID_LIKE=\"fedora\"\n", "kernel-uek-modules-5.15.0-100.96.32.el9uek.x86_64"},
		"Oracle, the one": {"5.14.0-427.el9.x86_64", "ID=\"ol\"\nID_LIKE=\"fedora\"\n", "dnf install kernel-uek "},
		"Rocky":           {"5.14.0-427.el9.x86_64", "ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\n", "built without OCFS2"},
		"Fedora":          {"6.8.5-301.fc40.x86_64", "ID=fedora\n", "dnf provides"},
		"openSUSE":        {"6.4.0-default", "ID=\"opensuse-leap\"\nID_LIKE=\"suse opensuse\"\n", "kernel-default"},
		"nobody knows":    {"6.9.1", "ID=own\n", "the kernel package that has OCFS2"},
	} {
		files := map[string]string{"proc/sys/kernel/osrelease": tt.release + "\n", "etc/os-release": tt.distribution, "lib/modules/" + tt.release + "/modules.dep": ""}
		_, root := fixture(t, files)
		if got := (host{root: root}).installAdvice(); !strings.Contains(got, tt.says) {
			t.Errorf("%s: %q, want %q", name, got, tt.says)
		}
	}
	_, root := fixture(t, map[string]string{"proc/sys/kernel/osrelease": "6.1.0-1-amd64\n", "etc/os-release": "ID=debian\n", "lib/modules/6.1.0-9-amd64/modules.dep": ""})
	if got := (host{root: root}).installAdvice(); !strings.Contains(got, "reboot") || strings.Contains(got, "apt") {
		t.Errorf("after an upgrade: %q", got)
	}
	if got := (host{root: root}).explainModprobe("Module configfs not found"); !strings.Contains(got, "o2cb_ctl online --dry-run") {
		t.Errorf("in a container: %q", got)
	}
}

func TestLoadRefusesImage(t *testing.T) {
	actions, err := New(t.TempDir(), nil).Load(t.Context(), nil)
	if err == nil || !strings.Contains(err.Error(), "no kernel runs") {
		t.Errorf("Load() = %v, %v", actions, err)
	}
}
