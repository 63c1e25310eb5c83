// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// If the record is lost and a process survives SIGKILL, no line starts. The test simulates that process with a zombie.
func TestSurvivorOfLostRecord(t *testing.T) {
	defer func(old time.Duration) { sweepTimeout = old }(sweepTimeout)
	sweepTimeout = 50 * time.Millisecond
	zombie := exec.CommandContext(t.Context(), "true")
	zombie.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := zombie.Start(); err != nil {
		t.Fatal(err)
	}
	stat, err := procfs.ReadStat(fmt.Sprint("/proc/", zombie.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	thisBoot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		t.Fatal(err)
	}
	o := HostOptions{Dir: t.TempDir(), Sessions: true, Log: logrus.New(), RecordLost: true}
	for _, boot := range []string{"earlier", string(thisBoot)} {
		fixture.Write(t, o.Dir, map[string]string{"web.a.1.pid": fmt.Sprintln(zombie.Process.Pid, stat.Start, procfs.PIDNamespace(), boot)})
		if _, err := OpenHost(o, Record{}); (err == nil) != (boot == "earlier") {
			t.Errorf("with a pid file of boot %q: %v", boot, err)
		}
	}
	_ = zombie.Wait()
	if _, err := OpenHost(o, Record{}); err != nil {
		t.Errorf("after the process has ended: %v", err)
	}
}
