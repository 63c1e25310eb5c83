// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// This file tests the network before the cluster starts. All nodes listen on the cluster's port at the same time.
// Each one sends its name to every other node, which answers "welcome".

// Meeting is an attempt of all nodes to reach each other on the cluster's port.
type Meeting struct {
	Own    string                // the name of this node
	Others map[string]netip.Addr // the addresses of the other nodes, by name
	Limit  time.Duration         `json:",omitempty"` // zero means meetingTime
}

// meetingTime is how long a node tries. The others start up to a few seconds later.
const meetingTime = 10 * time.Second

// Meet listens on the cluster's port and connects to the others. It returns why a node was not
// reached, by name. It ends when all have reached each other, or after meetingTime.
func (*Machine) Meet(ctx context.Context, m Meeting) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(m.Limit, meetingTime))
	defer cancel()
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp4", ":"+Port)
	if err != nil {
		return nil, err
	}
	var wait sync.WaitGroup
	wait.Go(func() { welcome(listener, len(m.Others)) })
	stop := context.AfterFunc(ctx, func() { _ = listener.Close() })
	defer stop()
	var lock sync.Mutex
	failed := map[string]string{}
	for name, address := range m.Others {
		wait.Go(func() {
			if err := greet(ctx, m.Own, address); err != nil {
				lock.Lock()
				defer lock.Unlock()
				failed[name] = err.Error()
			}
		})
	}
	wait.Wait()
	return failed, nil
}

// welcome answers connections until it has received the names of all other nodes, or the listener is closed. others
// is the number of those nodes.
func welcome(listener net.Listener, others int) {
	defer listener.Close()
	seen := map[string]bool{}
	for len(seen) < others {
		c, err := listener.Accept()
		if err != nil {
			return
		}
		_ = c.SetDeadline(time.Now().Add(time.Second))
		name, _ := io.ReadAll(io.LimitReader(c, 300))
		if len(name) > 0 {
			seen[string(name)] = true
			_, _ = c.Write([]byte("welcome"))
		}
		_ = c.Close()
	}
}

// greet connects to another node until it answers. If ctx ends first, it returns the error of the last attempt.
func greet(ctx context.Context, own string, address netip.Addr) error {
	dialer := net.Dialer{Timeout: 2 * time.Second}
	for {
		err := greetOnce(ctx, &dialer, own, net.JoinHostPort(address.String(), Port))
		if err == nil {
			return nil
		}
		if patience.Sleep(ctx, 200*time.Millisecond) != nil {
			return err
		}
	}
}

func greetOnce(ctx context.Context, dialer *net.Dialer, own, address string) error {
	c, err := dialer.DialContext(ctx, "tcp4", address)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(2 * time.Second))
	if _, err := io.WriteString(c, own); err != nil {
		return err
	}
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		return err
	}
	answer, err := io.ReadAll(io.LimitReader(c, 100))
	if err == nil && string(answer) != "welcome" {
		err = fmt.Errorf("another program answers there")
	}
	return err
}
