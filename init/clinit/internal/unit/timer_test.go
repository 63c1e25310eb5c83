// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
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
		if err := errors.Join(err, g.setStamps(t.Context(), c.unit, st)); err != nil {
			t.Fatal(err)
		}
		// The stop passes on the stamp that the start has set.
		st.save([]state{g.unit("job.service"), g.unit("job.timer")})
		if got := records["job.timer"][0]; len(records) != 1 || got.Sub(c.want).Abs() > time.Hour {
			t.Errorf("%s: got %v, want %v", name, records, c.want)
		}
	}
}

// A timer whose old stamp cannot be replaced would repeat a run.
func TestStampCannotBeSet(t *testing.T) {
	dir := t.TempDir()
	st := stamps{dir: dir, timers: timerRecords{"job.timer": {time.Now(), time.Now()}}}
	fixture.Must(t, os.Symlink("stamp-job.timer", st.path("job.timer")))
	if err := system("job.timer Triggers=job.service", new(int)).setStamps(t.Context(), "job.timer", st); err == nil {
		t.Error("the timer may start")
	}
}

// TestSharedStamps follows a persistent timer from its generator, through a run, to its start on another node.
func TestSharedStamps(t *testing.T) {
	for _, unit := range []string{"job.timer", "job.service", "all.target"} {
		root := t.TempDir()
		fixture.Write(t, root, map[string]string{
			"etc/systemd/system/job.service": "[Service]\nExecStart=/bin/true\n",
			"etc/systemd/system/job.timer":   "[Timer]\nOnCalendar=daily\nPersistent=true\n",
			"etc/systemd/system/all.target":  "[Unit]\nWants=job.timer\n",
			"etc/fstab":                      "/dev/a /srv ocfs2 _netdev 0 0\n/dev/b /ro ocfs2 ro 0 0\n/dev/c /gone ocfs2 _netdev 0 0\n",
			"proc/self/mountinfo":            "40 1 8:1 / /srv rw - ocfs2 /dev/a rw\n",
			"srv/data":                       "",
			"gone/data":                      "",
		})
		table, _ := cltab.Parse("cltab", ":::service:g\ng:a::respawn:unit:"+unit+"\n")
		paths := []string{root + "/srv/.clinit-job.timer", root + "/gone/.clinit-job.timer"}
		expect := func(what string, shared bool, want int) {
			t.Helper()
			fixture.Must(t, ShareStamps(root, table, "g", shared))
			if got, _ := filepath.Glob(root + "/*/.clinit-*"); len(got) != want {
				t.Fatalf("%s, %s: the stamps are %q", unit, what, got)
			}
		}
		expect("before systemd is reloaded", true, 0)
		fixture.Must(t, generate(root, table, root+generatorDir))
		text, _ := os.ReadFile(root + generatorDir + "/job.service.d/zz-clinit-job.timer.conf")
		if !strings.HasSuffix(string(text), ` "sh" "/srv/.clinit-job.timer" "/gone/.clinit-job.timer"`+"\n") {
			t.Errorf("%s: the job has the drop-in\n%s", unit, text)
		}
		expect("with an older node", false, 0)
		expect("with equal nodes", true, 1)

		// nextStamp returns the stamp with which the timer starts on a node that has no record of it.
		nextStamp := func() time.Time {
			g, st := system("job.timer Triggers=job.service\nall.target Requires=job.timer", new(int)), stamps{dir: t.TempDir()}
			job := g.unit("job.service")
			job.sharedStamps = sharedStampsOf([][]any{{"/bin/sh", append([]string{"/bin/sh", "-c", updateStamps, "sh"}, paths...)}})
			g.cache["job.service"] = job
			fixture.Must(t, g.setStamps(t.Context(), unit, st))
			info, err := os.Stat(st.path("job.timer"))
			fixture.Must(t, err)
			return info.ModTime()
		}
		lastRun := time.Unix(1e9, 0)
		fixture.Must(t, os.Chtimes(paths[0], lastRun, lastRun))
		expect("at a later audit", true, 1)
		if got := nextStamp(); !got.Equal(lastRun) {
			t.Errorf("%s: after an outage the stamp is %v, so no run is made up", unit, got)
		}
		fixture.Must(t, exec.Command("/bin/sh", append([]string{"-c", updateStamps, "sh"}, paths...)...).Run())
		if got := nextStamp(); time.Since(got) > time.Hour {
			t.Errorf("%s: after a run the stamp is %v, so the run is repeated", unit, got)
		}
		expect("after a run", true, 1)
		expect("after a downgrade", false, 0)
	}
}
