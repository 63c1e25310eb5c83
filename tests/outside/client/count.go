// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// count adds records to a file that all nodes share. It runs as a unit of systemd, so its events reach
// the host through watch.
func count() error {
	ctx := context.Background()
	node, err := os.Hostname()
	if err != nil {
		return err
	}
	domain, err := libo2dlm.Join(ctx, "outside", nil)
	if err != nil {
		return err
	}
	defer domain.Close()
	for ; ; time.Sleep(time.Second) {
		hold, err := domain.Lock(ctx, "counter", libo2dlm.Exclusive)
		if err != nil {
			return err
		}
		write, err := countOnce(node)
		relay(outcome(history.Lock, write, err))
		if err := hold.Release(); err != nil {
			return err
		}
	}
}

// countOnce reads the counter, waits, and writes it. Two nodes that do so at once count the same number.
func countOnce(node string) (string, error) {
	f, err := os.OpenFile(counter, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	number := int(info.Size() / recordSize)
	time.Sleep(200 * time.Millisecond)
	write := fmt.Sprintf("%d@%s", number, node)
	return write, writeRecord(f, number, write)
}

// relay sends an event to watch. If that does not run yet, the write counts as never acknowledged.
func relay(e history.Event) {
	if conn, err := net.Dial("unixgram", relaySocket); err == nil {
		_, _ = conn.Write(encode(e))
		conn.Close()
	}
}
