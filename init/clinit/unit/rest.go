// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/pidfd"
	"github.com/o2cb-go/o2cb/init/clinit/process"
)

// Between two looks at a unit.
const (
	shortPause = 100 * time.Millisecond // while it starts or stops
	longPause  = 2 * time.Second
)

// lag is how long systemd may take to notice what this program knows already.
const lag = time.Second

func newRun(id process.ID, name string, events process.Events) *run {
	return &run{id: id, name: name, events: events, wake: make(chan struct{}, 1)}
}

// alert ends the pause between two looks.
func (r *run) alert() {
	select {
	case r.wake <- struct{}{}:
	default: // it ends anyway
	}
}

// follow has the end of the main process end the pause: a server that crashes is started again at once.
func (r *run) follow(main int) {
	if main == 0 || main == r.main {
		return
	}
	r.main = main
	go func() {
		if err := pidfd.Wait(main); err == nil {
			r.alert()
		}
	}()
}

// rest waits until the next look.
func (r *run) rest(pause time.Duration) {
	if time.Since(r.woken) < lag {
		pause = min(pause, shortPause)
	}
	select {
	case <-r.wake:
		r.woken = time.Now()
	case <-time.After(pause):
	}
}
