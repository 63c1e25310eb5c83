// SPDX-License-Identifier: Apache-2.0

package split

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// listeningPair delivers the answers of b to the caller of Receive.
type listeningPair struct {
	*pair
	inbox chan []byte
}

func (p listeningPair) Receive(ctx context.Context, got func([]byte)) error {
	for {
		select {
		case message := <-p.inbox:
			got(message)
		case <-ctx.Done():
			return nil
		}
	}
}

func TestNoJoinBesideMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := listeningPair{newPair(), make(chan []byte, 100)}
		p.toA = func(message []byte) { p.inbox <- message }
		var m Members
		expect := func(when string, joins bool, connected ...string) {
			began := time.Now()
			m.ask(t.Context(), p, "a", []string{"b"})
			if err := m.checkConnected(connected); (err == nil) != joins || time.Since(began) > time.Second/2 {
				t.Errorf("%s: got %v after %v", when, err, time.Since(began))
			}
		}
		p.token = 0
		expect("b has not joined", true)
		p.token = 1
		expect("b has joined", false)
		expect("only a node without a daemon is connected", false, "c")
		expect("b is connected", true, "b")
		m.answered["c"] = time.Now()
		expect("another member is connected", true, "c")
		p.token = 0
		expect("b restarts", false)
		time.Sleep(answerLifetime)
		expect("b has left", true)
	})
}
