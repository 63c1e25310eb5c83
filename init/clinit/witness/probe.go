// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// target is an address to ask: by TCP if it has a port.
type target struct {
	address netip.Addr
	port    uint16
}

// answerTime is how long an answer may take.
const answerTime = time.Second

// ask asks all targets at the same time, and returns which have answered.
func ask(targets []target) map[target]bool {
	deadline := time.Now().Add(answerTime)
	answered := make(map[target]bool)
	var lock sync.Mutex
	var wait sync.WaitGroup
	hear := func(t target) {
		lock.Lock()
		defer lock.Unlock()
		answered[t] = true
	}
	var echo [2][]netip.Addr
	for _, t := range targets {
		switch {
		case t.port != 0:
			wait.Go(func() {
				if dial(t, deadline) {
					hear(t)
				}
			})
		case t.address.Is4():
			echo[0] = append(echo[0], t.address)
		default:
			echo[1] = append(echo[1], t.address)
		}
	}
	for i, f := range families() {
		wait.Go(func() {
			for a := range f.ping(echo[i], deadline) {
				hear(target{address: a})
			}
		})
	}
	wait.Wait()
	return answered
}

// dial reports whether a connection was made, or refused: that is an answer, too.
func dial(t target, deadline time.Time) bool {
	conn, err := (&net.Dialer{Deadline: deadline}).Dial("tcp", netip.AddrPortFrom(t.address, t.port).String())
	if err != nil {
		return errors.Is(err, unix.ECONNREFUSED)
	}
	_ = conn.Close()
	return true
}
