// SPDX-License-Identifier: Apache-2.0

package engine

import "time"

// On an overloaded node a healthy service answers late, and a restart only adds to the load. The kernel of a virtual
// machine does not see an overloaded host, so the delays of the daemon and of its checks count as evidence too.
const (
	longDelay   = time.Second      // of what takes milliseconds
	delayMemory = 30 * time.Second // how long it counts
)

// Delayed notes how late the caller has run, or how long the start of a check took.
func (e *Engine) Delayed(by time.Duration) {
	if by >= longDelay {
		e.delayed = e.Now()
	}
}

// overloaded is called when a run is late. It logs the reason once a minute.
func (e *Engine) overloaded() bool {
	if e.Overload == nil {
		return false
	}
	why, now := e.Overload(), e.Now()
	if why == "" && now.Sub(e.delayed) < delayMemory {
		why = "clinit or the start of a check was delayed"
	}
	if why != "" && now.Sub(e.warned) >= time.Minute {
		e.warned = now
		e.Log.Warnf("this node is overloaded, so timeouts are extended by up to four minutes: %s", why)
	}
	return why != ""
}
