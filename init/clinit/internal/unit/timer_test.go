// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// timerRecords is a Timers for one group. It maps a timer to its last run and its stop.
type timerRecords map[string][2]time.Time

func (r timerRecords) PutTimer(_, timer string, lastRun time.Time) {
	r[timer] = [2]time.Time{lastRun, time.Now()}
}

func (r timerRecords) TakeTimer(_, timer string) (lastRun, stopped time.Time, found bool) {
	times, found := r[timer]
	delete(r, timer)
	return times[0], times[1], found
}

func TestSetStamps(t *testing.T) {
	const moves, daily, ordinary, later = ":::cluster:g\n", "OnCalendar=daily", "override.conf", "zz-persistent.conf"
	now := time.Now().Truncate(time.Second)
	own, lastRun := time.Unix(1e9, 0), now.Add(-24*time.Hour)
	moved := &[2]time.Time{lastRun, now.Add(-time.Minute)}
	paused := &[2]time.Time{lastRun, now.Add(-8 * time.Hour)}
	ahead := &[2]time.Time{now.Add(8 * time.Hour), now.Add(8 * time.Hour)}
	for name, c := range map[string]struct {
		setting, unit, schedule, dropIn string
		record                          *[2]time.Time
		want                            time.Time
	}{
		"a timer":                    {moves, "job.timer", daily, ordinary, nil, now},
		"a job":                      {moves, "job.service", daily, ordinary, nil, now},
		"a local group":              {"", "job.timer", daily, ordinary, nil, own},
		"a later drop-in":            {moves, "job.timer", daily, later, nil, own},
		"no calendar":                {moves, "job.timer", "OnBootSec=5", ordinary, nil, own},
		"a moved timer":              {moves, "job.timer", daily, ordinary, moved, lastRun},
		"a moved job":                {moves, "job.service", daily, ordinary, moved, lastRun},
		"a moved target":             {moves, "all.target", daily, ordinary, moved, lastRun},
		"a long stop":                {moves, "job.timer", daily, ordinary, paused, now},
		"a long stop with a drop-in": {moves, "job.timer", daily, later, paused, lastRun},
		"a clock that is ahead":      {moves, "job.timer", daily, ordinary, ahead, now},
	} {
		root := t.TempDir()
		dir, stamp := root+"/etc/systemd/system", root+"/stamp-job.timer"
		fixture.Write(t, dir, map[string]string{
			"job.service":             "[Service]\nExecStart=/bin/true\n",
			"job.timer":               "[Timer]\n" + c.schedule,
			"job.timer.d/" + c.dropIn: "[Timer]\nPersistent=true\n",
		})
		table, findings := cltab.Parse("cltab", c.setting+"g:a:run,:respawn:unit:"+c.unit+"\n")
		err := errors.Join(findings.Err(), generate(root, table, dir), os.WriteFile(stamp, nil, 0o644), os.Chtimes(stamp, own, own))
		g := system("job.timer Triggers=job.service\nall.target Requires=job.timer", new(int))
		g.unit("job.timer").related["DropInPaths"], _ = filepath.Glob(dir + "/job.timer.d/*")
		records := make(timerRecords)
		if c.record != nil {
			records["job.timer"] = *c.record
		}
		st := stamps{dir: root, group: "g", timers: records}
		if err := errors.Join(err, g.setStamps(c.unit, st)); err != nil {
			t.Fatal(err)
		}
		// The stop passes on the stamp that the start has set.
		st.save([]state{g.unit("job.service"), g.unit("job.timer")})
		if got := records["job.timer"][0]; len(records) != 1 || got.Sub(c.want).Abs() > time.Hour {
			t.Errorf("%s: got %v, want %v", name, records, c.want)
		}
	}
}
