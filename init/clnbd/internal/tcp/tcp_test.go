// SPDX-License-Identifier: Apache-2.0

package tcp

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"
)

// connect makes a connection to this test.
func connect(t *testing.T) (*Socket, net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ours, err := Dial(context.Background(), l.Addr().String(), 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	theirs, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = theirs.Close() })
	s, err := Take(ours)
	if err != nil {
		t.Fatal(err)
	}
	return s, theirs
}

func TestReset(t *testing.T) {
	s, theirs := connect(t)
	defer s.Close()
	if h, err := s.Health(); err != nil || h.State != Established || h.Slow() {
		t.Errorf("a connection: %+v, %v", h, err)
	}
	if state, err := Find("/", s.Ends()); err != nil || state != Established {
		t.Errorf("in the table: %v, %v", state, err)
	}
	if taken, err := s.Taken(); err != nil || taken {
		t.Errorf("taken: %v, %v", taken, err)
	}
	if err := s.Reset(); err != nil {
		t.Fatal(err)
	}
	if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the server reads %v, want a reset", err)
	}
	if state, err := Find("/", s.Ends()); err != nil || state != Closed {
		t.Errorf("in the table: %v, %v", state, err)
	}
}

// TestAbandoned: who closed first is seen.
func TestAbandoned(t *testing.T) {
	s, theirs := connect(t)
	defer s.Close()
	if err := theirs.Close(); err != nil {
		t.Fatal(err)
	}
	for {
		h, err := s.Health()
		if err != nil {
			t.Fatal(err)
		}
		if h.State == Established {
			continue // the server's word is on its way
		}
		if !h.State.Abandoned() {
			t.Errorf("state %d", h.State)
		}
		return
	}
}

// TestPrepare: the kernel finds the connection by what destroy names it with.
func TestPrepare(t *testing.T) {
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Logf("%s: %v", address, err) // a machine without IPv6
			continue
		}
		conn, err := Dial(t.Context(), l.Addr().String(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		s, err := Take(conn)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Prepare(); err != nil {
			t.Errorf("%s: %v", address, err)
		}
		other := *s
		other.ends.Local, other.ends.Remote = s.ends.Remote, s.ends.Local // the server's end has another cookie
		if err := other.Prepare(); err == nil {
			t.Errorf("%s: the server's end was found by the client's cookie", address)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		_ = l.Close()
	}
}
