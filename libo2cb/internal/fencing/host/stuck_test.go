// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
)

// messages is a Log for one goroutine.
type messages []string

func (m *messages) Warnf(format string, args ...any)  { *m = append(*m, fmt.Sprintf(format, args...)) }
func (m *messages) Errorf(format string, args ...any) { m.Warnf(format, args...) }

// fullConnection returns a cluster on the loopback interface. Its node b has connected to the local node, and reads nothing.
func fullConnection(t *testing.T) *cluster.Cluster {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	fixture.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	peer, err := dialer.Dial("tcp4", listener.Addr().String())
	fixture.Must(t, err)
	t.Cleanup(func() { peer.Close() })
	own, err := listener.Accept()
	fixture.Must(t, err)
	t.Cleanup(func() { own.Close() })

	port := listener.Addr().(*net.TCPAddr).Port
	c := &cluster.Cluster{Nodes: []cluster.Node{
		{Name: "a", Number: 0, Address: netip.MustParseAddr("127.0.0.1"), Port: port, Local: true},
		{Name: "b", Number: 1, Address: netip.MustParseAddr("127.0.0.2"), Port: port},
	}}
	fixture.Must(t, peer.(*net.TCPConn).SetReadBuffer(4<<10))
	fixture.Must(t, own.(*net.TCPConn).SetWriteBuffer(200<<10))
	for queued := 0; queued < 128<<10; { // more than the peer can still take
		_ = own.SetWriteDeadline(time.Now().Add(20 * time.Millisecond))
		_, _ = own.Write(make([]byte, 64<<10)) // it times out if the buffers are full
		sockets, err := o2net.Sockets(c)
		fixture.Must(t, err)
		for _, s := range sockets {
			queued = max(queued, s.Queued)
		}
	}
	return c
}

// The abort needs root and an option of the kernel. Its success and its failure are both reported once.
func TestCloseDeadLinks(t *testing.T) {
	for name, tt := range map[string]struct {
		liveNodes  string
		hasDebugFS bool
		messages   int
	}{
		"the node is alive": {liveNodes: "0 1\n", hasDebugFS: true},
		"the node is dead":  {liveNodes: "0\n", hasDebugFS: true, messages: 1},
		"without debugfs":   {liveNodes: "0\n"},
	} {
		t.Run(name, func(t *testing.T) {
			c := fullConnection(t)
			files := fixture.Machine()
			if tt.hasDebugFS {
				files = fixture.Online()
			}
			files["sys/kernel/debug/o2hb/livenodes"] = tt.liveNodes
			m := Linux(fixture.Lay(t, files, nil))
			var log messages
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 5500*time.Millisecond)
				defer cancel()
				m.CloseDeadLinks(ctx, func() *cluster.Cluster { return c }, &log)
			})
			if len(log) != tt.messages || len(log) > 0 && !strings.Contains(log[0], "the connection to the dead node b") {
				t.Errorf("the log has %q", log)
			}
		})
	}
}
