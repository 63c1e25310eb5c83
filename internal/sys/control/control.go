// SPDX-License-Identifier: Apache-2.0

// Package control implements the communication between the daemons clinit and clnbd and their
// clients. They exchange JSON documents over a socket that only root and the daemon's user can use.
package control

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Lock creates dir and makes this process the only daemon in it, until the returned file is
// closed. It fails with unix.EWOULDBLOCK if another daemon is running. See [lockfile.LockSole].
func Lock(dir, name string) (*os.File, error) {
	if err := smallfile.MakeDirectories(dir); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := lockfile.LockSole(lock); err != nil {
		_ = lock.Close()
		return nil, err
	}
	return lock, nil
}

// Listen creates a socket at path, which must not exist.
func Listen(path string) (*net.UnixListener, error) {
	socket, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, err
	}
	return socket, os.Chmod(path, 0o600)
}

// Serve calls converse concurrently for each client, until the socket is closed. It returns when
// all calls have finished.
func Serve(socket *net.UnixListener, log logrus.FieldLogger, converse func(*net.UnixConn)) {
	var clients sync.WaitGroup
	defer clients.Wait()
	var failures errorlog.Filter
	for {
		conn, err := socket.AcceptUnix()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			failures.Report(log.Errorf, "accept a client", err)
			time.Sleep(time.Second) // for example, the process has no descriptors left
			continue
		}
		clients.Go(func() {
			defer conn.Close()
			if Trusted(conn) { // another user may have connected before Listen has set the mode
				converse(conn)
			}
		})
	}
}

// Trusted reports whether the other end is root or this user.
func Trusted(conn *net.UnixConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	var peer *unix.Ucred
	err = errors.Join(raw.Control(func(fd uintptr) {
		peer, _ = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	}))
	if err != nil || peer == nil {
		return false
	}
	return peer.Uid == 0 || int(peer.Uid) == os.Geteuid()
}

// Ask sends a request and reads its answer. If ctx ends first, it returns the context's cause.
func Ask(ctx context.Context, conn net.Conn, request, answer any) error {
	// A deadline in the past interrupts the pending read or write.
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	err := json.NewEncoder(conn).Encode(request)
	if err == nil {
		err = json.NewDecoder(conn).Decode(answer)
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
