// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/supervision"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
)

// unusedKernel is a driver that never gets a disk.
type unusedKernel struct {
	Kernel
	end <-chan struct{}
}

func (k unusedKernel) Dead() (int, error) { <-k.end; return 0, net.ErrClosed }

// TestRestartDuringRequest: a request waits for a disk without the manager's lock, while another one restarts
// that disk. It is a test for the race detector.
func TestRestartDuringRequest(t *testing.T) {
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	c := supervision.Config{Dir: t.TempDir(), Root: t.TempDir(), Log: silent.Or(nil), Timing: supervision.DefaultTiming}
	m := NewManager(t.Context(), c, func() (Kernel, error) { return unusedKernel{end: t.Context().Done()}, nil })
	file, _ := config.Parse("clnbd.conf", "client data /dev/nbd0 "+strings.Replace(mute.Addr().String(), ":", " ", 1)+" -r")
	attempts, _, err := m.Start(file, supervision.Selection{})
	if err != nil || len(attempts) != 1 {
		t.Fatalf("%d disks, %v", len(attempts), err)
	}
	d := m.disks["data"]
	var request sync.WaitGroup
	request.Go(func() { attempts.Wait(t.Context()) })
	d.stop()
	d.start(t.Context())
	request.Wait()
	d.stop()
}

// A disk that waits for the driver is attached with its latest line, even if the last start has selected another disk.
func TestPendingDiskFollowsItsLine(t *testing.T) {
	c := supervision.Config{Dir: t.TempDir(), Root: t.TempDir(), Log: silent.Or(nil), Timing: supervision.DefaultTiming}
	m := NewManager(t.Context(), c, func() (Kernel, error) { return nil, errors.New("no driver") })
	old, _ := config.Parse("clnbd.conf", "client data /dev/nbd0 192.0.2.1 10809")
	edited, _ := config.Parse("clnbd.conf", "client data /dev/nbd0 192.0.2.2 10809")
	if _, _, err := m.Start(old, supervision.Selection{}); err == nil {
		t.Fatal("the start has succeeded without a driver")
	}
	if _, _, err := m.Start(edited, supervision.Selection{ID: "other"}); err != nil {
		t.Fatal(err)
	}
	if got, want := m.pending["data"].String(), edited.Clients[0].String(); got != want {
		t.Errorf("the disk would be attached with %q, want %q", got, want)
	}
}
