// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// serve is the daemon. SIGTERM and SIGINT stop all groups, but systemctl stop spares the frozen ones.
// SIGHUP reads the table again, and SIGUSR1 ends the daemon alone.
func (c *call) serve() (int, error) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGUSR1)
	flush := c.service()
	// Under memory pressure the kernel would evict the daemon's code. Children do not inherit this, and it may fail.
	_ = unix.Mlockall(unix.MCL_CURRENT | unix.MCL_ONFAULT)
	go func() {
		for s := range signals {
			switch s {
			case unix.SIGHUP:
				go func() { // the table may be on a blocked volume
					client := clinit.Client{Config: c.config}
					if err := client.Reread(ctx); err != nil && !errors.As(err, new(*clinit.TableError)) {
						c.config.Log.Error(err)
					}
				}()
			case unix.SIGUSR1:
				cancel(clinit.ErrLeave)
			default:
				cancel(stopCause())
			}
		}
	}()
	err := clinit.Run(ctx, c.config)
	flush()
	if wrong, is := errors.AsType[*clinit.TableError](err); is {
		c.printFindings(wrong.Findings, !c.CanAsk())
		return statusTable, nil
	}
	return cli.StatusDone, c.withFolder(err, os.Geteuid())
}

// withFolder tells an ordinary user, who cannot write to /run, how to run groups.
func (c *call) withFolder(err error, user int) error {
	if !errors.Is(err, fs.ErrPermission) || user == 0 || c.cmd.Flags().Changed("dir") {
		return err
	}
	return fmt.Errorf("%w; to run groups without being root, add --dir with a folder of yours, also to clstat", err)
}

// service gives the daemon its log and its way to systemd.
func (c *call) service() (flush func()) {
	queue := daemon.Later()
	log := daemon.NewLog("clinit", c.Err, queue.Add)
	c.config.Log, c.config.Notify = log, daemon.Notify(log)
	c.config.Watchdog, _ = systemd.SdWatchdogEnabled(false) // after an error systemd does not watch
	return queue.Flush
}
