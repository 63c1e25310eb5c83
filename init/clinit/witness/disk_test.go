// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// TestReadersEnd: a witness that ends while the network is silent leaves no reader on the disk.
func TestReadersEnd(t *testing.T) {
	alive, theirs, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer alive.Close()
	child := exec.Command("cat")
	child.Stderr = theirs
	reader, err := beat.StartBlockReader(child)
	if err := errors.Join(err, theirs.Close()); err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	ctx, cancel := context.WithCancel(t.Context())
	w := &Witness{Cluster: func() *cluster.Cluster { return nil }}
	w.Settings = func() ([]settings.Connection, bool) {
		w.disks = disks{{reader: reader}}
		cancel()
		return nil, false
	}
	w.Run(ctx)
	_ = alive.SetReadDeadline(time.Now().Add(time.Minute)) // only a bug takes so long
	if _, err := io.ReadAll(alive); err != nil {
		t.Errorf("the reader still runs: %v", err)
	}
}
