// SPDX-License-Identifier: Apache-2.0

package tcp

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Dial connects from one of these ports. Only root can bind them, and no common server uses them.
const (
	firstRootPort = 665
	lastRootPort  = 852
)

// Dial connects to an address. The kernel drops the connection if nothing is acknowledged for the
// duration patience, even while it is idle (TCP_USER_TIMEOUT in tcp(7)).
//
// The local port is below 1024, which shows the server that root is connecting. If no such port is available, Dial
// uses an ordinary one, and the server decides. It never uses the port of an old connection, because [Find] would
// take the new connection for that one.
func Dial(ctx context.Context, address string, patience time.Duration, old ...Ends) (*net.TCPConn, error) {
	for _, i := range rand.Perm(lastRootPort - firstRootPort + 1) {
		port := firstRootPort + i
		if slices.ContainsFunc(old, func(e Ends) bool { return int(e.Local.Port()) == port }) {
			continue
		}
		conn, err := dialFrom(ctx, port, address, patience)
		if errors.Is(err, unix.EACCES) || errors.Is(err, unix.EPERM) {
			break // this process lacks the privilege
		}
		// bind(2) fails if another program has the port, and connect(2) if the port is connected to this address.
		inUse := errors.Is(err, unix.EADDRINUSE) || errors.Is(err, unix.EADDRNOTAVAIL)
		if !inUse {
			return conn, err
		}
	}
	return dialFrom(ctx, 0, address, patience)
}

// dialFrom is Dial from one local port. With port 0 the kernel chooses it.
func dialFrom(ctx context.Context, port int, address string, patience time.Duration) (*net.TCPConn, error) {
	d := net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: patience, Interval: patience/4 + time.Second, Count: 3},
		ControlContext: func(_ context.Context, _, _ string, raw syscall.RawConn) error {
			return control(raw, func(fd int) error {
				// The few ports then serve any number of disks, and do not keep a server from listening on one of them.
				if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
					return err
				}
				return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(patience.Milliseconds()))
			})
		},
	}
	if port != 0 {
		d.LocalAddr = &net.TCPAddr{Port: port}
	}
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return conn.(*net.TCPConn), nil
}
