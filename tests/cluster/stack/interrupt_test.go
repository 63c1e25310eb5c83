// SPDX-License-Identifier: Apache-2.0

package stack_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// interruptedRegion is as long as a volume's UUID. Some kernels truncate the name of its thread, and others do not.
const interruptedRegion = "1F548B5454764008ABB6D1F903252F86"

// interrupt starts a region so many times, each time sends the waiting thread a signal
// once the kernel's heartbeat thread is there, and returns what StartRegion said last.
func interrupt(args []string) int {
	times, err := strconv.Atoi(args[0])
	if err != nil {
		return answer("", err)
	}
	fs := configfs.New(mountPoint)
	dev, err := os.OpenFile("/dev/ubda", os.O_RDWR, 0)
	if err != nil {
		return answer("", err)
	}
	defer dev.Close()
	var said string
	for done := 0; done < times; {
		err := interruptOnce(fs, dev)
		switch {
		case err == nil: // on a busy machine the signal comes when the region has started
			if err := fs.RemoveRegion("web", interruptedRegion); err != nil {
				return answer("", err)
			}
		case !errors.Is(err, unix.EIO) || errors.Is(err, configfs.ErrHalfStarted):
			return answer("", fmt.Errorf("after %d times: want EIO and the region gone: %w", done, err))
		default:
			said = err.Error()
			done++
		}
	}
	return answer(said, nil)
}

func interruptOnce(fs *configfs.FS, dev *os.File) error {
	thread := make(chan int, 1)
	started := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		thread <- unix.Gettid()
		started <- fs.StartRegion("web", interruptedRegion, cluster.Area{BlockBytes: 512, StartBlock: 8, Blocks: 255}, dev)
	}()
	tid := <-thread
	for {
		if pid, err := fs.RegionPID("web", interruptedRegion); err == nil && pid != 0 {
			break
		}
		select {
		case err := <-started: // it has failed
			return err
		case <-time.After(time.Millisecond):
		}
	}
	// One that is interrupted before its first beat ends at once.
	time.Sleep(200 * time.Millisecond)
	if err := unix.Tgkill(os.Getpid(), tid, unix.SIGURG); err != nil {
		return err
	}
	return <-started
}

// TestInterruptedStart starts a region and interrupts the kernel's wait, again and
// again. Its thread ends by itself within a beat, and to remove the region after that
// brings the kernel down: so it has to go at once.
func TestInterruptedStart(t *testing.T) {
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "16M"))
	configure(t, c)
	n := c.Node(0)
	ask[json.RawMessage](t, n, "online")
	says(t, ask[string](t, n, "interrupt", "20"), mountPoint+"/cluster/web/heartbeat/"+interruptedRegion+"/dev", "signal")
	n.MustShell("sleep 3; ! ls -d " + mountPoint + "/cluster/web/heartbeat/" + interruptedRegion) // past the end of the last thread
	ask[json.RawMessage](t, n, "offline")
}
