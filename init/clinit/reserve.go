// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/runfiles"
	"github.com/o2cb-go/o2cb/init/clinit/internal/unit"
	"github.com/o2cb-go/o2cb/internal/sys/spare"
)

// The daemon has to start and stop groups even when /run is full. So it allocates space in advance: spare files that
// become the pid files and status files of runs, and room for the state file and the report to grow.

// reserve records the last renewal of the spare space.
type reserve struct {
	renewedAt  time.Time
	lines      int // the number of lines in the table at renewedAt, at most maxLines
	reportSize int // the size of the last report in bytes
}

func (c Config) runsDir() string { return filepath.Join(c.Dir, "runs") }

func (c Config) spares() spare.Pool { return runfiles.Spares(c.runsDir()) }

// renewReserve keeps enough room to run all lines of the table, because a standby may have to take all groups over.
func (d *daemon) renewReserve() {
	const (
		filesPerLine, extraFiles = 2, 16 // a run has a pid file and a status file
		bytesPerLine, extraBytes = 2 << 10, 32 << 10
		maxLines                 = 500 // the reserve itself must not fill /run
	)
	lines := min(len(d.table.Lines), maxLines)
	if lines <= d.reserve.lines && time.Since(d.reserve.renewedAt) < statusInterval {
		return
	}
	d.reserve.lines, d.reserve.renewedAt = lines, time.Now()
	if d.Dir == DefaultDir {
		_ = os.Mkdir(unit.ConditionDir, 0o755) // the start of a unit tries again
	}
	growth := lines*bytesPerLine + extraBytes
	err := cmp.Or(
		spare.JSON(d.statePath()).Reserve(len(d.lastSaved)+growth),
		d.spares().Fill(lines*filesPerLine+extraFiles),
		spare.JSON(d.reportPath()).Reserve(d.reserve.reportSize+growth))
	d.failures.Report(d.Log.Warnf, "cannot renew the spare files", err)
}
