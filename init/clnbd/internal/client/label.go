// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/tcp"
	"github.com/o2cb-go/o2cb/internal/lsm"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
)

// driverLabel returns the SELinux label that the driver's socket needs, or "". Before Linux 6.18, the driver sends some
// requests in the name of the program that reads or writes. Each denial drops the connection, and stalls the heartbeat too.
func driverLabel(root string) string {
	if k, err := kernelfault.Running(root); err == nil && k.Version.AtLeast(6, 18) {
		return ""
	}
	return lsm.KernelLabel(root)
}

// dialWithLabel is tcp.Dial for a socket with that label. If the policy refuses it, the socket gets the usual one.
func dialWithLabel(ctx context.Context, label string, route netip.AddrPort, timeout time.Duration) (conn *net.TCPConn, err error) {
	dial := func() (err error) {
		conn, err = tcp.Dial(ctx, route.String(), timeout) // with a single address, it stays on this thread
		return err
	}
	if label != "" {
		err = lsm.WithSocketLabel(label, dial)
	}
	if label == "" || errors.Is(err, lsm.ErrLabelRefused) {
		err = dial()
	}
	return conn, err
}
