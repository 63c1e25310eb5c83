// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/netif"
)

// trigger requests a scan. It has a buffer of one.
type trigger chan struct{}

func (t trigger) fire() {
	select {
	case t <- struct{}{}:
	default:
	}
}

// forwardEvents fires volumes when the mount table or fstab may have changed, and links when an interface or an
// address has. Before that, it passes each address that the machine has lost to removed. It returns nil when ctx ends.
func forwardEvents(ctx context.Context, volumes, links trigger, removed func(netip.Addr)) error {
	mounts, err := unix.Open("/proc/self/mountinfo", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("open mountinfo", err)
	}
	defer unix.Close(mounts)
	network, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer unix.Close(network)
	changes := &unix.SockaddrNetlink{Groups: unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR}
	if err := unix.Bind(network, changes); err != nil {
		return os.NewSyscallError("bind", err)
	}
	// Without inotify, poll(2) ignores the descriptor -1, and the periodic scan finds an edit.
	files, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err == nil {
		defer unix.Close(files)
		_, _ = unix.InotifyAddWatch(files, filepath.Dir(fstab.Path), unix.IN_CLOSE_WRITE|unix.IN_MOVED_TO)
	}
	// poll(2) cannot wait for a context. So the end of ctx closes a pipe, which wakes it.
	canceled, cancel, err := os.Pipe()
	if err != nil {
		return err
	}
	defer canceled.Close()
	context.AfterFunc(ctx, func() { _ = cancel.Close() })

	volumes.fire() // for changes before the descriptors were open
	links.fire()
	fds := []unix.PollFd{{Fd: int32(mounts), Events: unix.POLLPRI}, {Fd: int32(files), Events: unix.POLLIN},
		{Fd: int32(network), Events: unix.POLLIN}, {Fd: int32(canceled.Fd()), Events: unix.POLLIN}}
	mountEvent := &fds[0].Revents
	fileEvent := &fds[1].Revents
	networkEvent := &fds[2].Revents
	buffer := make([]byte, 4096) // the scans and the engine's periodic survey make up for lost messages
	for ctx.Err() == nil {
		if _, err := unix.Poll(fds, -1); err != nil && !errors.Is(err, unix.EINTR) {
			return os.NewSyscallError("poll", err)
		}
		if *mountEvent != 0 {
			volumes.fire()
		}
		if *fileEvent != 0 {
			_, _ = unix.Read(files, buffer)
			volumes.fire()
		}
		if *networkEvent != 0 {
			if n, err := unix.Read(network, buffer); err == nil {
				for _, a := range netif.Removed(buffer[:n]) {
					removed(a)
				}
			}
			links.fire()
		}
	}
	return nil
}
