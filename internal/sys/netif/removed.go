// SPDX-License-Identifier: Apache-2.0

package netif

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Removed returns the addresses whose removal a datagram of rtnetlink(7) reports. It ignores all other messages.
func Removed(datagram []byte) (all []netip.Addr) {
	messages, _ := syscall.ParseNetlinkMessage(datagram) // after an error there are none
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_DELADDR || len(m.Data) < syscall.SizeofIfAddrmsg {
			continue
		}
		attributes, _ := syscall.ParseNetlinkRouteAttr(&m) // likewise
		if a := localAddress(attributes); a.IsValid() {
			all = append(all, a)
		}
	}
	return all
}

// WatchRemovals starts a goroutine that calls removed for each address that this machine loses, until ctx ends. The
// kernel drops messages when many arrive at once, so the caller must also check its addresses periodically.
func WatchRemovals(ctx context.Context, removed func(netip.Addr)) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	socket := os.NewFile(uintptr(fd), "rtnetlink")
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Groups: unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR}); err != nil {
		_ = socket.Close()
		return os.NewSyscallError("bind", err)
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	go func() {
		buffer := make([]byte, 4096)
		for {
			n, err := socket.Read(buffer)
			// ENOBUFS only says that the kernel has dropped messages.
			if err != nil && !errors.Is(err, unix.ENOBUFS) {
				return
			}
			for _, a := range Removed(buffer[:n]) {
				removed(a)
			}
		}
	}()
	return nil
}
