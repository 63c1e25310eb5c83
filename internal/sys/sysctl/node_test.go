// SPDX-License-Identifier: Apache-2.0

package sysctl

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// stockMachine is like machine, with the defaults of Linux.
func stockMachine(t *testing.T, files ...string) string {
	return machine(t, append([]string{"/proc/sys/kernel/panic", "0\n", "/proc/sys/kernel/panic_on_oops", "0\n"}, files...)...)
}

// TestMissing: a value that the administrator has chosen stays, even if it is 0.
func TestMissing(t *testing.T) {
	const both, onOops, panics = "kernel.panic kernel.panic_on_oops", "kernel.panic_on_oops", "kernel.panic"
	const buffers, small = "/proc/sys/net/ipv4/tcp_wmem", "4096\t16384\t4194304\n"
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
		{onOops, []string{File, "kernel.panic = 30\nkernel.panic = 0\n"}},
		{both + " " + BufferSizes, []string{buffers, small}},
		{both + " " + BufferSizes, []string{buffers, small, File, "kernel.panic = 30\n" + BufferSizes + " = 4096  2097152 4194304\n"}},
		{both, []string{buffers, small, "/etc/sysctl.conf", BufferSizes + " = " + small}},
	} {
		missing := Missing(stockMachine(t, c.files...), true)
		if got := strings.Join(slices.Sorted(maps.Keys(missing)), " "); got != c.missing {
			t.Errorf("with %q it would set %q, want %q", c.files, got, c.missing)
		}
	}
}

func TestPersist(t *testing.T) {
	const buffers = "/proc/sys/net/ipv4/tcp_wmem"
	const rest = "kernel.panic_on_oops = 1\nnet.ipv4.tcp_wmem = 4096 2097152 4194304\n"
	for name, c := range map[string]struct {
		restart bool
		files   []string
		want    string // without the comment
	}{
		"not loaded":     {true, []string{buffers, "4096\t16384\t4194304\n"}, "kernel.panic = 30\n" + rest},
		"loaded":         {true, []string{buffers, "4096\t2097152\t4194304\n", "/proc/sys/kernel/panic", "30\n"}, "kernel.panic = 30\n" + rest},
		"no restart":     {false, []string{buffers, "4096\t16384\t4194304\n"}, rest},
		"another file":   {true, []string{"/etc/sysctl.d/10-site.conf", "kernel.panic=0\n"}, "kernel.panic_on_oops = 1\n"},
		"an edited file": {true, []string{File, "# mine\nvm.swappiness = 1\n"}, "vm.swappiness = 1\n"},
	} {
		root := stockMachine(t, c.files...)
		_, err := Persist(root, c.restart)
		text, _ := os.ReadFile(filepath.Join(root, File))
		if _, got, _ := strings.Cut(string(text), "\n"); got != c.want || err != nil {
			t.Errorf("%s: the file has %q (%v), want %q", name, got, err, c.want)
		}
	}
}

func TestPin(t *testing.T) {
	const buffers, unsent = "/proc/sys/net/ipv4/tcp_wmem", "/proc/sys/net/ipv4/tcp_notsent_lowat"
	const panics, onOops = "kernel.panic = 30\n", "kernel.panic_on_oops = 1\n"
	const small, raised = "4096 16384 4194304", BufferSizes + " = 4096 2097152\n"
	for name, c := range map[string]struct {
		restart bool
		files   []string
		want    string // without the comment
	}{
		"the defaults":          {true, []string{buffers, small, unsent, "4294967295"}, panics + onOops + raised + UnsentLimit + " = 4294967295\n"},
		"after a profile":       {true, []string{buffers, small, unsent, "131072"}, panics + onOops + raised + UnsentLimit + " = 2097152\n"},
		"a larger buffer":       {false, []string{buffers, "4096\t3000000\t4194304"}, onOops + BufferSizes + " = 4096 3000000\n"},
		"a chosen small buffer": {false, []string{buffers, small, "/usr/lib/sysctl.d/a.conf", BufferSizes + "=" + small}, onOops},
		"a chosen 0":            {true, []string{"/etc/sysctl.d/a.conf", "kernel.panic=0"}, onOops},
		"the command line":      {true, []string{"/proc/cmdline", "panic=-1", "/proc/sys/kernel/panic", "-1"}, onOops},
		"a changed setting":     {false, []string{runtimeFile, panics, "/proc/sys/kernel/panic", "30"}, onOops},
	} {
		root := stockMachine(t, c.files...)
		err := Pin(root, c.restart)
		text, _ := os.ReadFile(filepath.Join(root, runtimeFile))
		if _, got, _ := strings.Cut(string(text), "\n"); got != c.want || err != nil {
			t.Errorf("%s: the file has %q (%v), want %q", name, got, err, c.want)
		}
		if source := Source(root, PanicOnOops); source != "" {
			t.Errorf("%s: %s counts as the administrator's file", name, source)
		}
	}
}
