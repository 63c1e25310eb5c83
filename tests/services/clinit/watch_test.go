// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"strings"
	"testing"
)

// watchedTable has a service whose check fails while a file is there, one that another program stops, and a
// timer whose job takes long. The checks of its last three groups leave processes behind.
const watchedTable = `web:server:run,:respawn:unit:plain@web.service
:::check:web=--interval=500ms --timeout=5s --retries=2 --start-period=5s test ! -e /run/ill || { echo no answer; exit 1; }
:::restarts:web=2/1h
own:server:run,:respawn:unit:plain@own.service
job:timer:run,:respawn:unit:nightly.timer
:::boot:web=run
:::boot:own=run
script:server:run,:wait:/usr/local/bin/revive script
:::check:script=--interval=500ms --retries=2 /usr/local/bin/revive script
:::boot:script=run
legacy:server:run,:respawn:unit:legacy.service
:::check:legacy=--interval=500ms --retries=2 /usr/local/bin/revive legacy
:::boot:legacy=run
remote:job:run,:wait:/usr/local/bin/revive remote
:::check:remote=--interval=500ms --retries=2 /usr/local/bin/ssh 100000 >/dev/null 2>&1 & sleep 0.3; echo >>/run/checked
:::boot:remote=run
`

// revive starts a daemon unless it runs, as many check scripts for keepalived do.
const revive = `#!/bin/sh
grep -qs 100000 /proc/"$(cat /run/$1.pid)"/cmdline && exit
setsid sleep 100000 >/dev/null 2>&1 &
echo $! >/run/$1.pid
sleep 0.3
`

// legacyUnit is what systemd generates from an init script without a pid file.
const legacyUnit = `[Service]
Type=forking
GuessMainPID=no
RemainAfterExit=yes
ExecStart=/usr/local/bin/revive legacy
`

// TestWatched: what clstat says of a unit is what its check says, and what became of it. A timer that is
// stopped takes its job along.
func TestWatched(t *testing.T) {
	n := systemd(t, func(n node) {
		n.table(watchedTable)
		n.WriteFile("/usr/local/bin/revive", []byte(revive), 0o755)
		n.MustRun("cp", "/bin/sleep", "/usr/local/bin/ssh") // only the name of the process matters
		for file, text := range map[string]string{
			"plain@.service":  "[Service]\nExecStart=/bin/sleep 100000\n",
			"legacy.service":  legacyUnit,
			"nightly.service": "[Service]\nType=oneshot\nExecStart=/bin/sleep 100000\n",
			"nightly.timer":   "[Timer]\nOnActiveSec=1s\nAccuracySec=100ms\n",
		} {
			n.WriteFile("/etc/systemd/system/"+file, []byte(text), 0o644)
		}
	})
	// The checks of script and legacy now start their own daemons. The log says so, and the groups are restarted.
	for _, group := range []string{"script", "legacy", "remote"} {
		n.tell(0, "--wait", group, "run")
	}
	n.MustShell("kill -9 $(cat /run/script.pid /run/legacy.pid /run/remote.pid)")
	n.tell(0, "--wait", "remote", "run") // a wait includes a survey, which notices the deaths
	n.MustRun("rm", "-f", "/run/checked")
	for _, group := range []string{"script", "legacy"} {
		n.await(group+" is restarted", "journalctl -b -u clinit | grep 'group "+group+" is restarted: .*the server has ended'")
		n.await(group+" works again", "clstat "+group+" | grep 'run *DONE'")
	}
	n.await("remote is checked three times", "test $(wc -l </run/checked) -ge 3")
	n.MustShell("! journalctl -b -u clinit | grep 'group remote does not work'")

	main := "systemctl show -P MainPID plain@web"
	before := strings.TrimSpace(n.MustShell(main).Stdout)
	n.MustShell("touch /run/ill")
	n.await("the service is restarted", "p=$("+main+"); test $p != 0 -a $p != "+before)
	n.await("clstat says that the check fails", `clstat >/tmp/out; test $? = 2 && sed -n 2p /tmp/out | grep "check:test has failed .* no answer"`)
	n.MustShell("rm /run/ill")
	n.await("it works again", "clstat web | grep 'run *DONE'")

	n.MustRun("systemctl", "stop", "plain@own")
	n.await("clstat says that it was stopped", `clstat own >/tmp/out; test $? = 2 && grep "systemctl start plain@own.service" /tmp/out`)
	n.MustRun("systemctl", "start", "plain@own")
	n.await("it runs again", "clstat own")

	n.tell(0, "--wait", "job", "run")
	n.await("the job runs", "test $(systemctl is-active nightly.service) = activating")
	n.tell(0, "--wait", "job", "stop")
	n.active("nightly.timer", "inactive")
	if r := n.Run("systemctl", "show", "-P", "MainPID", "nightly.service"); strings.TrimSpace(r.Stdout) != "0" {
		t.Errorf("the job of the timer runs on: process %s", r.Stdout)
	}
}
