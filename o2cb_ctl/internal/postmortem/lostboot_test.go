// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"strings"
	"testing"
	"time"
)

// TestLostBoot: a node is rebooted, and ends again 16 s after its start. The messages are from such a run.
func TestLostBoot(t *testing.T) {
	const (
		running = `-- Boot -1 --
1799097498.000000 beta kernel: Linux version 7.2.7
1799097513.000000 beta kernel: o2net: Connected to node alpha (num 1) at 10.9.0.1:7777
1799097533.000000 beta systemd-shutdown[1]: Syncing filesystems and block devices.
`
		closed = "1799097533.100000 beta systemd-journald[311]: Journal stopped\n"
		next   = `-- Boot 0 --
1799097561.000000 beta kernel: Linux version 7.2.7
`
		unclean = "1799097561.433915 beta systemd-journald[311]: File /var/log/journal/23bf/system.journal corrupted or uncleanly shut down, renaming and replacing.\n"

		left = `1799097531.966873 alpha kernel: o2net: Connection to node beta (num 2) at 10.9.0.2:7777 shutdown, state 8
1799097536.493622 alpha o2hbmonitor[817]: Node beta has left the heartbeat on /dev/ubda in order
`
		returned = "1799097542.826004 alpha kernel: o2net: Accepted connection from node beta (num 2) at 10.9.0.2:7777\n"
		died     = "1799097569.296391 alpha kernel: o2cb: o2dlm has evicted node 2 from domain 58ED480BD58347A2A9CFC1BDC606F1BE\n"

		crash = `Panic#1 Part1
[   16.000000] (lsblk,678,0):o2net_send_tcp_msg:954 ERROR: sendmsg returned -13 instead of 96
[   16.000000] kernel BUG at fs/ocfs2/dlm/dlmmaster.c:1342!
[   16.100000] Kernel panic - not syncing: Fatal exception
`
		lost = "ended again before it had saved its log"
	)
	for name, c := range map[string]struct {
		journal, peer, record string
		cause                 Cause
		want                  string
	}{
		"a plain reboot":               {running + closed + next, left, "", Reboot, "Nothing failed"},
		"the other clock is behind":    {running + closed + next, left + returned, "", Reboot, "Nothing failed"},
		"the journal shows it":         {running + closed + next + unclean, "", "", Silent, lost},
		"it had not joined yet":        {running + closed + next + unclean, left, "", Silent, lost},
		"the other node shows it":      {running + closed + next, left + returned + died, "", Silent, lost},
		"both show it":                 {running + closed + next + unclean, left + returned + died, "", Silent, lost},
		"journald may not have closed": {running + next + unclean, left, "", Reboot, "may lack a short boot"},
		"pstore has the crash":         {running + closed + next + unclean, left + returned + died, crash, Panic, "fault 22"},
	} {
		m := Machine{Name: "beta", Journal: c.journal, Running: true}
		if c.record != "" {
			m.Records = []Record{{Time: time.Unix(1799097551, 0), Text: c.record}}
		}
		v := answer(t, m)
		v.AddPeerLogs([]NodeLog{{Node: "alpha", Journal: c.peer}}, "2")
		if v.Cause != c.cause || !strings.Contains(v.Summary+v.Fix, c.want) {
			t.Errorf("%s: %s: %s\n%s", name, v.Cause, v.Summary, v.Fix)
		}
		for _, e := range v.Evidence {
			if c.cause != Reboot && (strings.Contains(e.Text, "in order") || strings.Contains(e.Text, "Syncing")) {
				t.Errorf("%s: it quotes the earlier shutdown: %s", name, e.Text)
			}
		}
	}
}
