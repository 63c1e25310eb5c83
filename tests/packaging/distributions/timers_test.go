// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// timerFunction defines "timer NAME TIME [SETTING]", which writes a job and a timer that is due once. The job runs as a
// user who cannot write its shared stamp.
const timerFunction = `timer() {
	cd /etc/systemd/system
	printf '[Service]\nType=oneshot\nUser=nobody\nProtectSystem=strict\nReadWritePaths=/srv/data/runs\n' >$1.service
	printf 'ExecStart=/bin/sh -c "echo %%H >>/srv/data/runs/%%N; sync /srv/data/runs/%%N"\n' >>$1.service
	printf '[Timer]\nOnCalendar=%s\nAccuracySec=1ms\n%s\n' "$2" "${3-Persistent=true}" >$1.timer
}
`

// testPersistentTimers: after the death of its node, and after a power cut of all nodes, a persistent timer makes up
// the run that was due, and repeats none.
func testPersistentTimers(t *testing.T, alpha, beta *lab.Node) {
	nodes := []*lab.Node{alpha, beta}
	in := func(seconds string) string {
		return " '" + strings.TrimSpace(beta.MustShell("date -d '"+seconds+" seconds' '+%F %T'").Stdout) + "'"
	}
	const reload = "; systemctl daemon-reload; sync"
	expect := func(owner *lab.Node, want string) {
		t.Helper()
		booted.Await(t, owner, "clstat jobs | grep '^jobs *run *DONE'")
		got := owner.MustShell("sleep 5; cd /srv/data/runs && grep -c . * | xargs").Stdout // a repeated run would begin at once
		if strings.TrimSpace(got) != want {
			t.Errorf("the numbers of runs are %s, want %s", got, want)
		}
	}
	alpha.MustShell("install -d -o nobody /srv/data/runs && for job in cold done missed plain; do install -o nobody /dev/null /srv/data/runs/$job; done")
	booted.Together(t, nodes, timerFunction+"for job in cold done missed; do timer $job 2099-01-01; done; timer plain 2099-01-01 ''"+reload)
	alpha.MustShell("clinit add jobs --unit done --unit missed.timer --unit cold --unit plain --prefer " + alpha.Name() +
		" && clinit --wait move jobs " + alpha.Name())
	booted.Await(t, alpha, "ls /srv/data/.clinit-done.timer /srv/data/.clinit-missed.timer /srv/data/.clinit-cold.timer")

	due := in("55")
	booted.Together(t, nodes, timerFunction+"timer done"+in("25")+"; timer missed"+due+"; timer plain"+due+" ''"+reload)
	alpha.MustShell(timerFunction + "timer cold" + due + reload) // only here, so that it is still due at the end
	booted.Await(t, alpha, "test -s /srv/data/runs/done && sync /srv/data/runs/done")
	alpha.PowerOff()
	beta.MustShell("until [ $(date +%s) -gt $(date -d" + due + " +%s) ]; do sleep 1; done; o2cb_ctl fence --yes --confirm-off " + alpha.Name())
	booted.Await(t, beta, "grep -x "+beta.Name()+" /srv/data/runs/missed")
	expect(beta, "cold:0 done:1 missed:1 plain:0")

	// alpha returns alone, and has heard nothing of the run on beta.
	beta.PowerOff()
	booted.Boot(t, alpha, "systemd")
	booted.Await(t, alpha, "grep -x "+alpha.Name()+" /srv/data/runs/cold")
	expect(alpha, "cold:1 done:1 missed:1 plain:0")
}
