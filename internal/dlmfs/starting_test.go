// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestBlockJoins(t *testing.T) {
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{startingFile: ""})
	first, second := BlockJoins(root), BlockJoins(root)
	first()
	if !IsStarting(root) {
		t.Error("the joins are allowed after the first of two starts")
	}
	second()

	reader, err := os.Open(filepath.Join(root, startingFile))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := unix.FcntlFlock(reader.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}); err != nil {
		t.Fatal(err)
	}
	defer BlockJoins(root)() // a user's lock must not block a start
	if IsStarting(root) {
		t.Error("a user's lock blocks the joins")
	}
}

// configfs blocks its readers while a region stops. Here an empty FIFO does that.
func TestAwaitStartedKeepsDeadline(t *testing.T) {
	root := t.TempDir()
	region := filepath.Join(Clusters, "web/heartbeat/A")
	fixture.Write(t, root, map[string]string{startingFile: "", region + "/pid": ""})
	device := filepath.Join(root, region, "dev")
	if err := unix.Mkfifo(device, 0o600); err != nil {
		t.Fatal(err)
	}
	writer, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	defer time.AfterFunc(time.Minute, func() { writer.Close() }).Stop()
	defer BlockJoins(root)()

	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := AwaitStarted(ctx, root); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the end of the context", err)
	}
}
