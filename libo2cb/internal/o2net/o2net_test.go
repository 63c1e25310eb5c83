// SPDX-License-Identifier: Apache-2.0

package o2net

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// TestSilences plays two nodes on the loopback interface, and looks at their connection from each end.
func TestSilences(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	port := listener.Addr().(*net.TCPAddr).Port
	silence := func(self int) (time.Duration, bool) {
		t.Helper()
		c := new(cluster.Cluster)
		for i, address := range []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"} {
			c.Nodes = append(c.Nodes, cluster.Node{Number: i, Address: netip.MustParseAddr(address), Port: port, Local: i == self})
		}
		all, err := Silences(c)
		if err != nil || len(all) > 1 {
			t.Fatalf("node %d: %v, %v", self, all, err)
		}
		d, connected := all[1-self]
		return d, connected
	}
	if _, connected := silence(0); connected {
		t.Error("a listening socket counts as a connection")
	}
	caller, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).Dial("tcp4", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer caller.Close()
	called, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer called.Close()
	time.Sleep(200 * time.Millisecond)
	if _, err := caller.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	if _, err := called.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	receiver, first := silence(0)
	sender, second := silence(1)
	if !first || !second || sender < receiver+100*time.Millisecond {
		t.Errorf("the node that received data: %v, %t; the node that received none: %v, %t", receiver, first, sender, second)
	}
}
