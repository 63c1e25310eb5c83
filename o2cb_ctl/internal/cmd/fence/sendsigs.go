// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"os"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// omitList lists the processes of this service for sendsigs, the script of sysvinit that kills all other processes
// before a shutdown unmounts the volumes. The zero omitList does nothing.
type omitList struct{ file *os.File }

// surviveShutdown returns the list, with this process in it. If the service already runs in another process, it leaves
// that process's list alone.
func surviveShutdown() omitList {
	inContainer := !procfs.New("/").HasHostPIDs() // the host would spare an unrelated process
	if inContainer || fence.Status("/").Running {
		return omitList{}
	}
	file, err := os.OpenFile("/run/sendsigs.omit.d/"+child.FenceService, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return omitList{} // only sysvinit has that folder
	}
	_, _ = fmt.Fprintln(file, os.Getpid())
	return omitList{file}
}

// setSweep lists the process of the sweep in place of the previous one. Without this, sendsigs would kill the sweep,
// and then wait ten seconds for its successor to end.
func (l omitList) setSweep(pid int) {
	if l.file == nil {
		return
	}
	text := fmt.Appendf(nil, "%d\n%d\n", os.Getpid(), pid)
	if _, err := l.file.WriteAt(text, 0); err == nil {
		_ = l.file.Truncate(int64(len(text)))
	}
}

func (l omitList) remove() {
	if l.file != nil {
		_ = os.Remove(l.file.Name())
		_ = l.file.Close()
	}
}
