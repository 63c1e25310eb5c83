// SPDX-License-Identifier: Apache-2.0

package ssh

import "sync"

// Password remembers the password that sudo has accepted last, so that a person types it once for all machines. The
// zero value is ready for use.
type Password struct {
	mu   sync.Mutex
	text string
}

func (p *Password) get() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text
}

func (p *Password) set(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.text = text
}
