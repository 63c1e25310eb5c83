// SPDX-License-Identifier: Apache-2.0

package shutdown

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/o2cb-go/o2cb/init/clinit/unit"
)

// goal is how a shutdown ends. Its values are verbs of systemctl.
type goal string

const (
	reboot   goal = "reboot"
	kexec    goal = "kexec"
	powerOff goal = "poweroff"
	halt     goal = "halt"
)

// current returns the init system if it is shutting this machine down, and otherwise nil.
func current(ctx context.Context) initSystem {
	switch {
	case inContainer(): // the heartbeats belong to the host, which keeps running
		return nil
	case unit.HasSystemd():
		return stoppingSystemd(ctx)
	}
	return stoppingSysvinit(ctx)
}

func inContainer() bool {
	const initial = "pid:[4026531836]" // PROC_PID_INIT_INO in include/linux/proc_ns.h
	namespace, err := os.Readlink("/proc/self/ns/pid")
	return namespace != initial && !errors.Is(err, fs.ErrNotExist) // a kernel may lack these namespaces
}
