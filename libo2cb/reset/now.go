// SPDX-License-Identifier: Apache-2.0

package reset

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/logtext"
)

// Now resets this machine without stopping programs or writing data. It only writes the reason to
// the kernel's log, which pstore may preserve. Now returns only if the kernel refuses.
func Now(why string) {
	// 10 is the facility user with the level crit.
	if log, err := os.OpenFile("/dev/kmsg", os.O_WRONLY, 0); err == nil {
		_, _ = log.WriteString("<10>o2cb: " + logtext.Resets.With(short(why)) + "\n") // the reset matters more
		_ = log.Close()
	}
	// reboot(2) waits until each driver has shut down its device: a disk that hangs would keep this
	// machine alive. The kernel's own fencing does not wait either (emergency_restart).
	if trigger, err := os.OpenFile("/proc/sysrq-trigger", os.O_WRONLY, 0); err == nil {
		_, _ = trigger.WriteString("b")
		_ = trigger.Close()
	}
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART) // for a kernel without sysrq
}
