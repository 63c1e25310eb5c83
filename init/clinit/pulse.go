// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"sync/atomic"
	"time"

	"github.com/o2cb-go/o2cb/internal/procfs"
)

// pulseEvery is how often the loop shows that it runs, by the time of its report. It counts as hung
// after pulseLimit.
const (
	pulseEvery = 4 * time.Second
	pulseLimit = 15 * time.Second
)

// pulse is when the loop has last shown that, since the boot. Any goroutine may read it.
type pulse struct{ last atomic.Int64 }

func (p *pulse) age() time.Duration { return procfs.SinceBoot() - time.Duration(p.last.Load()) }

func (p *pulse) alive() bool { return p.age() < 2*pulseEvery }

// showPulse renews the pulse if it is due. The time of a report that could not be written says so, and stays.
func (d *daemon) showPulse(now time.Time) {
	if d.pulse.age() < pulseEvery {
		return
	}
	d.pulse.last.Store(int64(procfs.SinceBoot()))
	if d.published {
		_ = os.Chtimes(d.reportPath(), now, now) // the next report replaces one that is missing
	}
}
