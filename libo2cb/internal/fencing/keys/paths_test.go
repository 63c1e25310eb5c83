// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"os"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

func TestMultipathdGetsKey(t *testing.T) {
	play(t, "after failures, and only once", func(t *testing.T, m *machine) {
		m.useSda()
		m.sda.daemonErr = os.ErrDeadlineExceeded
		m.serve(settings.Settings{})
		m.runUntil(30)
		_ = m.sda.do(func() {
			m.sda.daemonErr = nil
			m.sda.daemonCalls = 0
		})
		m.runUntil(90)
		_ = m.sda.do(func() {
			if m.sda.daemonKey != firstKey(me) || m.sda.daemonCalls != 1 {
				t.Errorf("multipathd has the key %#x after %d calls", m.sda.daemonKey, m.sda.daemonCalls)
			}
		})
	})
	play(t, "not after a fence", func(t *testing.T, m *machine) {
		m.useSda()
		m.sda.Unregister(firstKey(me))
		m.serve(settings.Settings{})
		m.runUntil(30)
		_ = m.sda.do(func() {
			if m.sda.daemonCalls != 0 {
				t.Error("multipathd has got a key that the disk does not have")
			}
		})
	})
	play(t, "a daemon that hangs delays no fence", func(t *testing.T, m *machine) {
		m.useSda()
		m.sda.daemonDelay = time.Minute
		m.volumes["sda"].beats[other] = beats{until: 10}
		m.serve(settings.Settings{})
		m.runUntil(24)
		m.sda.expect(t, "reserved [1 2]")
		m.runUntil(70)
	})
}
