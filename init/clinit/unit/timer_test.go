// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/fixture"
)

func TestSkipMissedRuns(t *testing.T) {
	const moves, daily = ":::cluster:g\n", "OnCalendar=daily"
	for name, c := range map[string]struct {
		setting, unit, schedule, dropIn string
		want                            bool
	}{
		"a timer":         {moves, "job.timer", daily, "override.conf", true},
		"a job":           {moves, "job.service", daily, "override.conf", true},
		"a local group":   {"", "job.timer", daily, "override.conf", false},
		"a later drop-in": {moves, "job.timer", daily, "zz-persistent.conf", false},
		"no calendar":     {moves, "job.timer", "OnBootSec=5", "override.conf", false},
	} {
		root := t.TempDir()
		dir, stamp, old := root+"/etc/systemd/system", root+"/stamp-job.timer", time.Unix(1e9, 0)
		fixture.Write(t, dir, map[string]string{
			"job.service":             "[Service]\nExecStart=/bin/true\n",
			"job.timer":               "[Timer]\n" + c.schedule,
			"job.timer.d/" + c.dropIn: "[Timer]\nPersistent=true\n",
		})
		table, findings := cltab.Parse("cltab", c.setting+"g:a:run,:respawn:unit:"+c.unit+"\n")
		err := errors.Join(findings.Err(), generate(root, table, dir), os.WriteFile(stamp, nil, 0o644), os.Chtimes(stamp, old, old))
		g := system("job.timer Triggers=job.service", new(int))
		g.unit("job.timer").related["DropInPaths"], _ = filepath.Glob(dir + "/job.timer.d/*")
		if err := errors.Join(err, g.skipMissedRuns(c.unit, root)); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(stamp); err != nil || info.ModTime().After(old) != c.want {
			t.Errorf("%s: the stamp is renewed: want %v (%v)", name, c.want, err)
		}
	}
}
