// SPDX-License-Identifier: Apache-2.0

package nbdtools

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdclient"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// peakMemory returns the most that the process which serves an image has used, in MiB.
func peakMemory(t *testing.T, image string) int {
	t.Helper()
	for _, fd := range must(filepath.Glob("/proc/[0-9]*/fd/*")) {
		if target, _ := os.Readlink(fd); target != image {
			continue
		}
		status, _ := os.ReadFile(filepath.Join(fd, "../../status"))
		line, _ := os.ReadFile(filepath.Join(fd, "../../cmdline"))
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		if kib := 0; bytes.HasPrefix(line, []byte("clnbd-server")) {
			must(fmt.Sscan(peak, &kib))
			return kib >> 10
		}
	}
	t.Fatal("no server has the image open")
	return 0
}

// TestMemory checks the limit that clnbd(8) states. The sizes of the requests change, so that buffers of each
// size become free. Then clients fill their queues and take no replies: in make soak, as many as the server keeps.
func TestMemory(t *testing.T) {
	const mib, limit = 1 << 20, 512
	image := must(filepath.EvalSymlinks(write(t, filepath.Join(t.TempDir(), "image"), make([]byte, 32*mib))))
	port := serve(t, image)
	ask := func(client, size, count int) net.Conn {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(10+client%16))}}
		conn := must(dialer.Dial("tcp", "127.0.0.1:"+port))
		t.Cleanup(func() { conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(patience))
		must(nbdclient.Negotiate(conn, "data"))
		read := make([]byte, 28)
		binary.BigEndian.PutUint32(read, 0x25609513)
		binary.BigEndian.PutUint32(read[24:], uint32(size))
		must(conn.Write(bytes.Repeat(read, count)))
		return conn
	}
	for size := 32 * mib; size >= mib; size /= 2 {
		var all sync.WaitGroup
		for client := range 8 {
			count := 32 * mib / size
			conn := ask(client, size, count)
			all.Go(func() {
				defer conn.Close()
				if _, err := io.CopyN(io.Discard, conn, int64(count*(16+size))); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	}
	stalled := 16
	if rig.Soaking() {
		stalled = 256
	}
	for client := range stalled {
		must(io.ReadFull(ask(client, 8*mib, 128), make([]byte, 16)))
	}
	peak := peakMemory(t, image)
	t.Logf("the server has used %d MiB", peak)
	if peak > limit {
		t.Errorf("that is more than %d MiB", limit)
	}
}
