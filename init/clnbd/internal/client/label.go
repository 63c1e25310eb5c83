// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/internal/tcp"
	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
)

// driverLabel returns the SELinux label that the driver's socket needs, or "" if the usual label will do.
//
// Before Linux 6.18, the driver sends some requests with the credentials of the program that reads or writes the
// disk. If SELinux denies that program the use of the socket, the connection is dropped, which stalls the cluster's
// heartbeat too.
func driverLabel(root string) string {
	if k, err := kernelfault.Running(root); err == nil && k.Version.AtLeast(6, 18) {
		return ""
	}
	return lsm.KernelLabel(root)
}

// dialWithLabel is like tcp.Dial, but gives the socket an SELinux label. If label is "" or the policy refuses it,
// the socket gets the usual label.
func dialWithLabel(ctx context.Context, label string, route netip.AddrPort, timeout time.Duration, old ...tcp.Ends) (conn *net.TCPConn, err error) {
	dial := func() (err error) {
		// The label applies to the sockets of one thread. A dial to a single address stays on the calling thread.
		conn, err = tcp.Dial(ctx, route.String(), timeout, old...)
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
