// SPDX-License-Identifier: Apache-2.0

package sysctl

import (
	"fmt"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// SendBuffer is the size that the sockets of the kernel's cluster stack need, in bytes. It holds about 20,000
// requests to a silent node, five times libo2dlm.DefaultMaxWaiters. See fault 21 in docs/kernel-faults.md.
const SendBuffer = 2 << 20

// The parameters that limit how much a TCP socket queues. The node manager's sockets have no descriptor, so
// setsockopt(2) cannot enlarge only them.
const (
	BufferSizes = "net.ipv4.tcp_wmem"          // the least, the initial and the largest size, for new sockets
	UnsentLimit = "net.ipv4.tcp_notsent_lowat" // applies to all sockets at once; unlimited by default
)

// ForSendBuffer returns new values for the parameters that are too low for SendBuffer. It lowers no value.
func ForSendBuffer(root string) map[string]string {
	read := func(name string, values ...any) bool {
		text, _ := smallfile.Read(Path(root, name))
		_, err := fmt.Sscan(text, values...)
		return err == nil
	}
	raised := map[string]string{}
	var least, initial, largest, unsent uint32
	if read(BufferSizes, &least, &initial, &largest) && initial < SendBuffer {
		raised[BufferSizes] = fmt.Sprint(least, SendBuffer, max(largest, SendBuffer))
	}
	if read(UnsentLimit, &unsent) && unsent < SendBuffer {
		raised[UnsentLimit] = fmt.Sprint(SendBuffer)
	}
	return raised
}
