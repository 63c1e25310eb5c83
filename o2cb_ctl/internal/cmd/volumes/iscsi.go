// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/o2cb-go/o2cb/init/clinit/unit"
	"github.com/o2cb-go/o2cb/internal/lockfile"
)

// iscsiLogin repeats the boot's login to the iSCSI targets. open-iscsi gives up after two minutes, and many
// storage systems need longer to start.
type iscsiLogin struct {
	succeeded atomic.Bool // loginAll has left no target out
}

// retry starts a login unless the last one has reached all targets. It does not wait, because the disk may arrive in another way.
func (l *iscsiLogin) retry(ctx context.Context) {
	if unit.HasSystemd() {
		const service = "open-iscsi.service"
		if unitResult(ctx, service) == "exit-code" { // a login that the administrator has stopped has another result
			_ = run(ctx, "systemctl", "--no-block", "start", service) // the next round tries again
		} else if !l.succeeded.Load() && run(ctx, "systemctl", "is-active", service) == nil {
			go l.loginAll(ctx) // the unit also succeeds if one target has a session already, and the others fail
		}
		return
	}
	enabled, _ := filepath.Glob("/etc/rc[S2-5].d/S[0-9][0-9]open-iscsi")
	if startedByInit() && len(enabled) > 0 && !l.succeeded.Load() {
		go l.loginAll(ctx)
	}
}

// loginAll runs the command of the init script. The script itself hides a failure, and mounts the volumes of fstab.
func (l *iscsiLogin) loginAll(ctx context.Context) {
	// A second iscsiadm would take the pending session of the first for a success.
	lock, err := lockfile.Take(func() (*os.File, error) { return lockfile.Open("/run/o2cb/iscsi-login") }, lockfile.LockSole)
	if err != nil {
		return
	}
	defer lock.Close()
	// See iscsiadm(8). The status for an existing session is no success, because it hides the failures of other targets.
	const noTargets = 21
	cmd := exec.CommandContext(ctx, "iscsiadm", "-m", "node", "--loginall=automatic")
	_ = cmd.Run() // the exit status says more
	l.succeeded.Store(slices.Contains([]int{0, noTargets}, cmd.ProcessState.ExitCode()))
}
