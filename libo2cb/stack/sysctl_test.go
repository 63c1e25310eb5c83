// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

func TestLoadSetsSysctls(t *testing.T) {
	const panics, onOops, buffers = "proc/sys/kernel/panic", "proc/sys/kernel/panic_on_oops", "proc/sys/net/ipv4/tcp_wmem"
	for settings, seconds := range map[string]string{"": "30", "O2CB_FENCE_METHOD=panic": "0", "O2CB_IF_DECLARED_DEAD=warn": "0"} {
		files := maps.Clone(loaded)
		maps.Copy(files, map[string]string{panics: "0", onOops: "0", buffers: "4096 16384 4194304", "etc/default/o2cb": settings})
		s, root := fixture(t, files)
		running := func() string {
			var values []string
			for _, name := range []string{panics, onOops, buffers} {
				value, _ := smallfile.Read(filepath.Join(root, name))
				values = append(values, value)
			}
			return strings.Join(values, ", ")
		}
		before := running()
		previewed, err := s.PreviewLoad(t.Context())
		if err != nil || running() != before || !strings.Contains(fmt.Sprint(previewed), "set kernel parameter kernel.panic_on_oops=1") {
			t.Errorf("%q: the preview lists %v (%v), and leaves %s", settings, previewed, err, running())
		}
		pinned := filepath.Join(root, "run/sysctl.d/00-o2cb.conf")
		if _, err := os.Stat(pinned); err == nil {
			t.Errorf("%q: the preview has written %s", settings, pinned)
		}
		done, err := s.Load(t.Context(), nil)
		if text, err := smallfile.Read(pinned); !strings.Contains(text, "net.ipv4.tcp_wmem = 4096 2097152") {
			t.Errorf("%q: tuned would find %q (%v)", settings, text, err)
		}
		if want := seconds + ", 1, 4096 2097152 4194304"; err != nil || running() != want || fmt.Sprint(done) != fmt.Sprint(previewed) {
			t.Errorf("%q: Load did %v (%v), and the kernel has %s, want %s", settings, done, err, running(), want)
		}
	}
}

func TestLoadWithReadOnlySysctls(t *testing.T) {
	files := maps.Clone(loaded)
	files["proc/sys/net/ipv4/tcp_wmem"] = "4096 16384 4194304"
	s, root := fixture(t, files)
	// This file has a small number, and even root cannot write it.
	if err := os.Symlink("/proc/self/oom_score", filepath.Join(root, "proc/sys/net/ipv4/tcp_notsent_lowat")); err != nil {
		t.Fatal(err)
	}
	done, err := s.Load(t.Context(), nil)
	if got := fmt.Sprint(done); err != nil || !strings.Contains(got, "skip net.ipv4.tcp_notsent_lowat=") ||
		!strings.Contains(got, "set kernel parameter net.ipv4.tcp_wmem=") {
		t.Errorf("Load did %s: %v", got, err)
	}
}

func TestLoadClosesDLMFS(t *testing.T) {
	for name, test := range map[string]struct{ mount, domain, want os.FileMode }{
		"as the C tools mount it":  {0o755, 0o755, 0o744},
		"the administrator's mode": {0o751, 0o755, 0o751},
		"users share a domain":     {0o755, 0o775, 0o755},
	} {
		s, root := fixture(t, loaded)
		mount := filepath.Join(root, "dlm")
		if os.Chmod(mount, test.mount) != nil || os.Chmod(filepath.Join(mount, "dom"), test.domain) != nil {
			t.Fatal("cannot set the modes")
		}
		_, err := s.Load(t.Context(), nil)
		if info, _ := os.Stat(mount); err != nil || info.Mode().Perm() != test.want {
			t.Errorf("%s: the mode is %v (%v), want %v", name, info.Mode(), err, test.want)
		}
	}
}
