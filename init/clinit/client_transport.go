// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/sys/control"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// This file carries a Client's requests to the daemon. It detects a daemon that hangs, and waits for one that restarts.

// savedState returns the state that a daemon has saved for the next one, or nil.
func (c *Client) savedState() (*state, error) { return c.Config.withDefaults().loadState() }

// Limits of the wait for the next daemon.
const (
	restartTimeout = time.Minute
	redialInterval = 200 * time.Millisecond
)

// awaitRestart waits for the next daemon, and reports whether one has started. It gives up at once if the last
// daemon has stopped its groups, or has tried to.
func (c *Client) awaitRestart(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.Config.restartTimeout, restartTimeout))
	defer cancel()
	for {
		saved, _ := c.savedState()
		if saved.phase() == phaseNone || saved.phase() == phaseEnded {
			return false
		}
		if patience.Sleep(ctx, redialInterval) != nil {
			return false
		}
		if conn, err := c.dial(ctx); err == nil {
			_ = conn.Close()
			return true
		}
	}
}

// callAcrossRestarts is like call, but if the daemon exits, it waits for the next daemon and repeats the request. So
// r must be a request that is safe to repeat.
func (c *Client) callAcrossRestarts(ctx context.Context, r request) (answer, error) {
	r.waitsForRestart = true
	var restarted time.Time
	for {
		a, err := c.call(ctx, r)
		switch {
		case errors.Is(err, ErrNoDaemon), errors.Is(err, ErrHalting):
			// A daemon that exits with ErrLeave also answers ErrHalting.
			restarted = time.Now()
		case a.Code == codeSuperseded && a.Level == "" && time.Since(restarted) < 2*restartTimeout:
			// The new daemon has not read the cluster's state yet.
		default:
			return a, err
		}
		if !c.awaitRestart(ctx) {
			return a, cmp.Or(context.Cause(ctx), err)
		}
	}
}

// dial connects to the socket that the table names.
func (c *Client) dial(ctx context.Context) (net.Conn, error) {
	config := c.Config.withDefaults()
	if table, _, err := cltab.Load(config.Table); err == nil {
		config = config.withTable(table)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", config.Socket)
	switch {
	case err == nil: // connected
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%s: %w: only the user who runs the daemon, and root, can use it; type the command with sudo",
			config.Socket, fs.ErrPermission)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil, fmt.Errorf("%w: no program listens on %s", ErrNoDaemon, config.Socket)
	default:
		return nil, err
	}
	if !control.Trusted(conn.(*net.UnixConn)) && os.Geteuid() != 0 {
		_ = conn.Close()
		return nil, fmt.Errorf("%s belongs to another user's program", config.Socket)
	}
	return conn, nil
}

// send is call for a request whose answer is only an error.
func (c *Client) send(ctx context.Context, r request) error {
	_, err := c.call(ctx, r)
	return err
}

// call sends a request and returns the answer to it. It gives up if the daemon hangs meanwhile.
//
// The request is not sent to a daemon that is already known to hang. That daemon would carry it out when it resumes,
// long after the caller has given up.
func (c *Client) call(ctx context.Context, r request) (answer, error) {
	if err := c.checkHung(ctx, 0); err != nil {
		return answer{}, err
	}
	var grace time.Duration
	if r.waitsForRestart {
		grace = restartTimeout // systemd's watchdog replaces the daemon in that time
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for patience.Sleep(ctx, livenessInterval) == nil {
			if err := c.checkHung(ctx, grace); err != nil {
				cancel(fmt.Errorf("%w. If the daemon resumes, it may still carry out this command", err))
			}
		}
	}()
	return c.exchange(ctx, r)
}

// checkHung returns an error if the daemon has not updated its report for longer than grace, and does not answer a
// request either. The age of the report alone is no proof, because the clock may have jumped.
func (c *Client) checkHung(ctx context.Context, grace time.Duration) error {
	report, err := ReadReport(c.Config)
	if err != nil || report.Silent <= grace {
		return nil
	}
	hung := fmt.Errorf("the daemon, process %d, is stopped or hangs, so restart it", report.Pid)
	ctx, cancel := context.WithTimeoutCause(ctx, 2*livenessInterval, hung)
	defer cancel()
	if _, err := c.exchange(ctx, request{Do: "report"}); err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// exchange sends a request and reads the answer, without checking whether the daemon hangs.
func (c *Client) exchange(ctx context.Context, r request) (answer, error) {
	conn, err := c.dial(ctx)
	if err != nil {
		return answer{}, err
	}
	defer conn.Close()
	_, r.Limited = ctx.Deadline()
	var a answer
	if err := control.Ask(ctx, conn, r, &a); err != nil {
		return answer{}, connectionError(err)
	}
	if a.Notice != "" && c.Notice != nil {
		c.Notice(a.Notice)
	}
	return a, a.error(r)
}

// connectionError returns ErrNoDaemon if the daemon has closed the connection, and err otherwise.
func connectionError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		return fmt.Errorf("%w any more: it ended before it could answer", ErrNoDaemon)
	}
	return err
}

// error returns the refusal of an answer as an error.
func (a answer) error(r request) error {
	switch {
	case a.Code == codeUnknown:
		return &UnknownGroupError{r.Group}
	case a.Code == codeHalting,
		a.Code == codeRequest && a.Message == io.ErrUnexpectedEOF.Error(): // the daemon stopped reading during a wait
		return ErrHalting
	case a.Code == codeSuperseded:
		return &SupersededError{Group: r.Group, Level: a.Level}
	case a.Code == codeStuck:
		return fmt.Errorf("%w: %s", ErrStuck, a.Message)
	case a.Code == codeMigration:
		return migrationError(a.Message)
	case a.Code == codeStranded:
		return &StrandedError{strings.Split(a.Message, "\n")}
	case !a.OK:
		return errors.New(a.Message)
	case len(a.Findings) > 0: // the request was carried out, but with the previous table
		return &TableError{a.Findings}
	}
	return nil
}
