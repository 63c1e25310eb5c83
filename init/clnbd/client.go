// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/control"
)

// Errors returned by Client.
var (
	// ErrNoSupervisor means that no supervisor is listening on the socket.
	ErrNoSupervisor = errors.New("the supervisor does not run: systemctl start clnbd, or clnbd -d")
	// ErrNotRoot means that the caller lacks permission to use the socket.
	ErrNotRoot = errors.New("only root may do this: sudo clnbd")
)

// Client sends requests to a supervisor. The zero value connects to the system's supervisor.
type Client struct{ Config Config }

// Start attaches the disks or starts the servers of the given kind and ID. An empty ID selects all.
// It returns after one attempt for each. The supervisor keeps retrying the disks that the report
// shows as Attaching.
func (c *Client) Start(ctx context.Context, kind Kind, id string) (Report, error) {
	return c.ask(ctx, Request{Do: "start", Kind: kind, ID: id})
}

// Stop detaches disks and stops servers. It fails for a disk in use, unless force is true. The
// disk's users then get I/O errors.
func (c *Client) Stop(ctx context.Context, kind Kind, id string, force bool) (Report, error) {
	return c.ask(ctx, Request{Do: "stop", Kind: kind, ID: id, Force: force})
}

// Status returns the state of all disks and servers.
func (c *Client) Status(ctx context.Context) (Report, error) {
	return c.ask(ctx, Request{Do: "status"})
}

func (c *Client) ask(ctx context.Context, r Request) (Report, error) {
	// This never blocks. With ctx, a timeout on a busy machine would hide that there is no supervisor.
	conn, err := net.Dial("unix", c.Config.complete().Socket)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return Report{}, ErrNoSupervisor
	case errors.Is(err, fs.ErrPermission):
		return Report{}, ErrNotRoot
	case err != nil:
		return Report{}, err
	}
	defer conn.Close()
	if err := ctx.Err(); err != nil {
		return Report{}, err
	}
	var a Answer
	if err := control.Ask(ctx, conn, r, &a); err != nil {
		return Report{}, fmt.Errorf("ask the supervisor: %w", err)
	}
	if a.Error != "" {
		return a.Report, errors.New(a.Error)
	}
	return a.Report, nil
}
