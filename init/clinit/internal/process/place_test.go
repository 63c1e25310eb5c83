// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// TestSecondDaemon: a daemon that has its files elsewhere ends nothing that the first one runs, also
// when both have had one cgroup by an earlier version. The next daemon of the same folder does: it
// ends what no record names.
func TestSecondDaemon(t *testing.T) {
	base, dir := t.TempDir(), t.TempDir()
	first := Sessions(dir, "")
	if err := first.chooseCgroup(base, ""); err != nil {
		t.Fatal(err)
	}
	service := exec.CommandContext(t.Context(), "sleep", "1000")
	if err := service.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = service.Wait(); close(ended) }()
	run := first.cgroup(ID{"web", "a", 1})
	if err := os.MkdirAll(run, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(run, "cgroup.procs"), fmt.Append(nil, service.Process.Pid), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		dir, earlier string
		ends         bool
	}{{t.TempDir(), "", false}, {t.TempDir(), first.Cgroup, false}, {dir, first.Cgroup, true}} {
		p := Sessions(test.dir, "")
		if err := p.chooseCgroup(base, test.earlier); err != nil {
			t.Fatal(err)
		}
		if swept := p.Sweep(nil, time.Millisecond); len(swept) > 0 != test.ends {
			t.Errorf("a daemon in %s, with the cgroup %q from before, ends %q", test.dir, test.earlier, swept)
		}
	}
	<-ended
}

// TestIsMountPoint: cgroup2 must not be mounted over the tmpfs of a system with cgroup v1.
func TestIsMountPoint(t *testing.T) {
	for dir, want := range map[string]bool{"/proc": true, "/proc/self/fd": false, "/proc/missing": false, t.TempDir(): false} {
		if got := isMountPoint(dir); got != want {
			t.Errorf("isMountPoint(%s) = %v, want %v", dir, got, want)
		}
	}
}
