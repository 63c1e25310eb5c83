// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// TestWaitSurvivesRestart: a wait continues with the next daemon, and ends if the groups are stopped or no daemon comes.
func TestWaitSurvivesRestart(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run,:wait:until test -e DIR/go; do sleep 0.05; done\nweb:b:more,:wait:sleep 1000\n")
	r.client.Config.restartTimeout = testTimeout
	waited := make(chan error)
	wait := func(level string) {
		do(t, r.client.Tell(r.context(), "web", level))
		go func() {
			_, err := r.client.Wait(r.context(), "web", level)
			waited <- err
		}()
	}
	r.start()
	wait("run")
	for range 2 {
		r.stop(ErrLeave)
		impatient := Client{Config: r.config}
		impatient.Config.restartTimeout = 2 * redialInterval
		if _, err := impatient.Poll(r.context()); !errors.Is(err, ErrNoDaemon) {
			t.Errorf("without a next daemon: %v", err)
		}
		r.start()
	}
	do(t, os.WriteFile(filepath.Join(filepath.Dir(r.config.Table), "go"), nil, 0o644))
	do(t, <-waited)

	wait("more")
	r.stop(nil)
	if err := <-waited; !errors.Is(err, ErrNoDaemon) && !errors.Is(err, ErrHalting) && !errors.As(err, new(*SupersededError)) {
		t.Errorf("after a stop: %v", err)
	}
}

// TestWaitSurvivesRestartInStop: a client also waits for the successor of a daemon that was stopping a group, as in a move.
func TestWaitSurvivesRestartInStop(t *testing.T) {
	t.Parallel()
	c := Client{Config: Config{Dir: t.TempDir(), Table: os.DevNull, restartTimeout: 2 * redialInterval}}
	record := fmt.Appendf(nil, `{"Version": %d, "Boot": %q, "Groups": [{"Name": "web", "Ending": true}]}`, stateVersion, member.BootID())
	do(t, os.WriteFile(filepath.Join(c.Config.Dir, "state"), record, 0o600))
	began := time.Now()
	if _, _, err := c.Moved(t.Context(), "web", ""); !errors.Is(err, ErrNoDaemon) || time.Since(began) < c.Config.restartTimeout {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
}

// TestEndDuringWait: a daemon that ends stops reading, and its wait may take that for the end of the client.
func TestEndDuringWait(t *testing.T) {
	if err := refuse(codeRequest, io.ErrUnexpectedEOF).error(request{Do: "wait"}); !errors.Is(err, ErrHalting) {
		t.Errorf("the client would not wait for the next daemon: %v", err)
	}
}

// TestBlockedStatusFile: the groups are served while the volume of the status file blocks, and the file catches up.
func TestBlockedStatusFile(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run,:respawn:sleep 1000\n:::clstat:DIR/status\n")
	pipe := filepath.Join(filepath.Dir(r.config.Table), "status.new")
	do(t, unix.Mkfifo(pipe, 0o644)) // opening it for writing blocks
	r.start()
	r.tell("web", "run", Done)
	do(t, os.Link(pipe, pipe+".2"))
	do(t, os.Remove(pipe))
	reader, err := os.OpenFile(pipe+".2", os.O_RDONLY|unix.O_NONBLOCK, 0)
	do(t, err)
	defer reader.Close()
	r.await("status", "Cluster::Init::Group web run DONE")
}

// TestBlockedTable: the loop does not wait for a read of the table.
func TestBlockedTable(t *testing.T) {
	t.Parallel()
	d := newDaemon(newRig(t, "web:a:run,:off:\n").config)
	defer d.stopBackground()
	do(t, d.lockDir())
	defer d.lock.Close()
	do(t, d.initialize(t.Context()))
	d.readMu.Lock() // as a goroutine does that waits for the disk
	do(t, os.Remove(d.Table))
	d.statusTime = time.Time{}
	d.tick()
	d.reconcile()
	if wrong := d.reread(); len(wrong) > 0 || d.private() {
		t.Errorf("the loop has looked at the file: %v, private: %v", wrong, d.private())
	}
}

// TestSilentServer: the check of a URL fails at its timeout each time, and runs again.
func TestSilentServer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	do(t, err)
	defer silent.Close()
	r := newRig(t, "web:a:run,:respawn:exec sleep 1000\n:::check:web=--timeout=50ms --interval=10ms --start-period=0s http://"+silent.Addr().String())
	r.start()
	do(t, r.client.Tell(r.context(), "web", "run"))
	eventually(t, "the check has failed", func() bool { return strings.Contains(r.file("run/report.json"), "times: no answer within 50ms") })
}
