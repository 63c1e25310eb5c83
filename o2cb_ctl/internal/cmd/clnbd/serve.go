// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// serveOne runs a server until clinit stops it.
func (c *call) serveOne(ctx context.Context, operands []string) (int, error) {
	if len(operands) != 1 {
		return 0, cli.BadUsage(errors.New("serve takes the ID of one server"))
	}
	table, findings, err := cltab.Load(cltab.DefaultPath)
	if err != nil {
		return 0, fmt.Errorf("a server with a group is started by clinit: %w", err)
	}
	if err := findings.ErrPermissive(); err != nil { // clinit runs a table with the other errors
		return 0, err
	}
	if file, _, err := config.Load(c.file()); err == nil {
		if err := mayServe(file.Servers, operands[0], os.Getenv("CLINIT_GROUP"), table); err != nil {
			return 0, err
		}
	}
	ctx, stop := signal.NotifyContext(ctx, unix.SIGTERM, unix.SIGINT)
	defer stop()
	defer c.startLog()()
	return cli.StatusDone, clnbd.Serve(ctx, c.config, operands[0])
}

// serve is the supervisor. SIGTERM and SIGINT detach disks that are not in use and end the servers,
// SIGUSR1 ends the supervisor alone.
func (c *call) serve() (int, error) {
	defer c.startLog()()
	log := c.config.Log
	c.config.Notify = daemon.Notify(log)
	if os.Geteuid() != 0 {
		return 0, clnbd.ErrNotRoot
	}
	if err := clnbd.Exempt(); err != nil {
		log.Warn(err) // short memory can then make it wait for its own disk
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, unix.SIGTERM, unix.SIGINT, unix.SIGUSR1)
	go func() {
		if <-signals != unix.SIGUSR1 {
			client := clnbd.Client{Config: c.config}
			if _, err := client.Stop(ctx, "", "", false); err != nil {
				log.Warn(err)
			}
		}
		cancel()
	}()
	err := clnbd.Run(ctx, c.config)
	if errors.As(err, new(*clnbd.ConfigError)) {
		c.fail(err)
		return statusConfig, nil
	}
	return cli.StatusDone, err
}
