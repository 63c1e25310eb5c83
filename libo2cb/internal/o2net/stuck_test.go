// SPDX-License-Identifier: Apache-2.0

package o2net

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// TestStuckFinder plays node 0 on the loopback interface. Node 1 has connected to it, and reads nothing.
func TestStuckFinder(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	c := new(cluster.Cluster)
	for i, address := range []string{"127.0.0.1", "127.0.0.2"} {
		c.Nodes = append(c.Nodes, cluster.Node{Number: i, Address: netip.MustParseAddr(address), Port: listener.Addr().(*net.TCPAddr).Port, Local: i == 0})
	}
	peer, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).Dial("tcp4", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	own, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	if all, err := Sockets(c); len(all) != 2 || all[0].SendBuffer < 4096 || all[1].SendBuffer < 4096 {
		t.Errorf("want the listener and a connection with their buffers: %+v, %v", all, err)
	}

	var finder StuckFinder
	expect := func(when string, live []int, want int) {
		t.Helper()
		finder.LiveNodes = func() []int { return live }
		if first, second := finder.Find(c), finder.Find(c); len(first) != 0 || len(second) != want {
			t.Errorf("%s: two searches find %d and %d connections, want 0 and %d", when, len(first), len(second), want)
		}
	}
	expect("a node connects before it counts as alive", []int{0}, 0)
	for queued := 0; queued < 16<<10; {
		_ = own.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		_, _ = own.Write(make([]byte, 32<<20)) // until the buffers are full
		sockets, err := find(c, 1<<Established)
		if len(sockets) != 1 {
			t.Fatal(sockets, err)
		}
		queued = sockets[0].Queued
	}
	expect("the node is alive", []int{0, 1}, 0)
	expect("the list is unreadable", nil, 0)
	expect("the list is empty", []int{}, 0)
	expect("the node is dead", []int{0}, 1)
}
