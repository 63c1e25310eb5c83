// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/sysctl"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
)

// sendBuffers warns if requests to a silent node can fill the send buffer of its connection. See fault 21 in
// docs/kernel-faults.md.
func (e *examination) sendBuffers(context.Context) []Result {
	if e.wanted == nil || len(e.wanted.Nodes) < 2 {
		return nil
	}
	// raised maps each kernel parameter that is too low to the value that it
	// should have.
	raised := sysctl.ForSendBuffer(e.root)
	maps.DeleteFunc(raised, func(name, _ string) bool { return e.isSetAtStart(name) })
	var causes, fixes []string
	for _, name := range slices.Sorted(maps.Keys(raised)) {
		causes = append(causes, name+" is too low")
		fixes = append(fixes, sysctl.Command(e.root, name, raised[name]))
	}
	fix := strings.Join(fixes, " && ")
	if size := e.smallestSendBuffer(); size < sysctl.SendBuffer {
		causes = append(causes, fmt.Sprintf("a socket of the cluster has only %d KiB", size>>10))
		if fix != "" {
			fix += "  # then "
		}
		fix += "reboot this node, or stop and start its cluster: a socket keeps its buffer"
	}
	if causes == nil {
		return nil
	}
	return []Result{{
		Check: "network",
		State: Warning,
		Code:  "send-buffer-small",
		Found: "under load, a full send buffer can crash this node when another one dies: " + strings.Join(causes, ", and "),
		Fix:   fix,
	}}
}

// smallestSendBuffer returns the size in bytes of the smallest send buffer
// among the cluster's sockets in the kernel. It returns at most
// sysctl.SendBuffer, the recommended size, which is also the result if the
// sockets cannot be read.
func (e *examination) smallestSendBuffer() int {
	size := sysctl.SendBuffer
	if e.root != "/" || !e.status.Online {
		return size
	}
	sockets, _ := o2net.Sockets(e.wanted) // without sock_diag(7), only the parameters are checked
	for _, s := range sockets {
		size = min(size, s.SendBuffer)
	}
	return size
}
