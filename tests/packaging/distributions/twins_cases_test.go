// SPDX-License-Identifier: Apache-2.0

package distributions

import "time"

// pair is a service that exists twice: clinit runs ours-NAME, and plain systemd runs plain-NAME on the first node.
// In its texts, UNIT stands for that name, PORT for the twin's port, SERVER for the command of twinServer without
// the port, and FAULT for the path of its faults.
type pair struct {
	name    string
	service string            // more settings for the usual UNIT.service
	files   map[string]string // other files, or another UNIT.service
	enable  string            // the units that systemd starts; UNIT by default
	units   string            // the units that clinit gets; UNIT by default
	options string            // of clinit add
	event   string
	want    outcome
	cost    time.Duration // of the restarts that only a check causes

	added bool // it is in the group "added", which one clinit add creates for all such pairs
	short bool // CI runs it too
}

// outcome says which twins answer at the end.
type outcome int

const (
	bothReturn outcome = iota
	oursReturns
	noneReturns
)

// Parts of unit files.
const (
	serves       = "[Service]\nExecStart=SERVER PORT\n"
	servesSocket = "[Service]\nExecStart=SERVER socket\n"
	sleeps       = "[Service]\nExecStart=/bin/sleep infinity\n"
	atBoot       = "\n[Install]\nWantedBy=multi-user.target\n"
	listens      = "[Install]\nWantedBy=sockets.target\n[Socket]\nListenStream=0.0.0.0:PORT\n"
	restarts     = "Restart=always\nRestartSec=5"
)

const initScript = `#!/bin/sh
### BEGIN INIT INFO
# Provides: UNIT
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
case $1 in
start) SERVER PORT & echo $! >/run/UNIT.pid ;;
stop) kill $(cat /run/UNIT.pid) ;;
esac
`

const answerScript = `#!/bin/sh
while read -r line && [ ${#line} -gt 1 ]; do :; done
printf 'HTTP/1.0 204 No Content\r\n\r\n'
`

// Events.
const (
	exits    = "systemctl kill -s USR1 UNIT"
	fails    = "systemctl kill -s USR2 UNIT"
	killed   = "kill -KILL $(systemctl show -P MainPID UNIT)"
	upgraded = "deb-systemd-invoke stop UNIT.service; deb-systemd-invoke start UNIT.service"
	// Only one dpkg can run at a time.
	scriptUpgraded = `mkdir -p /tmp/UNIT/DEBIAN; cd /tmp/UNIT/DEBIAN
		printf 'Package: UNIT\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n' >control
		printf '#!/bin/sh\ninvoke-rc.d UNIT stop; sleep 3; invoke-rc.d UNIT start\n' >postinst; chmod +x postinst
		dpkg-deb -b /tmp/UNIT; flock /tmp/dpkg sh -c 'dpkg -i /tmp/UNIT.deb && sleep 3'`
)

// unitPairs cross the settings of units with the ways in which a process ends.
var unitPairs = []pair{
	{name: "always-exit-0", service: "Restart=always", event: exits, added: true, short: true},
	{name: "always-sigterm", service: "Restart=always", event: "systemctl kill UNIT"},
	{name: "always-sigkill", service: "Restart=always\nType=notify", event: killed, added: true, short: true},
	{name: "always-stop", service: "Restart=always", event: "systemctl stop UNIT", want: noneReturns},
	{name: "stop-exit-3", service: "KillSignal=SIGUSR2", event: "systemctl stop UNIT", want: noneReturns},
	{name: "restartsec", service: "Restart=on-failure\nRestartSec=15", event: fails},
	{name: "success-status", service: "Restart=on-success\nSuccessExitStatus=3\nType=exec", event: fails},
	{name: "force-status", service: "RestartForceExitStatus=0", event: exits},
	{name: "prevent-0", service: "Restart=always\nRestartPreventExitStatus=0", event: exits, want: noneReturns},
	{name: "prevent-3", service: "Restart=always\nRestartPreventExitStatus=3", event: fails, want: oursReturns},
	{name: "on-failure-exit-0", service: "Restart=on-failure", event: exits, want: noneReturns},
	{name: "no-restart-sigkill", event: killed, want: oursReturns},
	{name: "watchdog", service: "Restart=on-watchdog\nType=notify\nWatchdogSec=20\nWatchdogSignal=SIGKILL", event: "systemctl kill -s STOP UNIT; sleep 20"},
	{name: "forking", service: "Restart=always\nType=forking\nExecStart=\nExecStart=/bin/sh -c 'SERVER PORT &'", event: exits},
	{name: "remain-after-exit", units: "UNIT-setup UNIT", event: "systemctl restart UNIT-setup", added: true,
		service: "[Unit]\nRequires=UNIT-setup.service\nAfter=UNIT-setup.service",
		files:   map[string]string{"UNIT-setup.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true"}},
	{name: "upgrade", event: upgraded, added: true, short: true},
	{name: "alias", enable: "UNIT UNIT-app", units: "UNIT UNIT-app", event: killed, added: true, short: true, files: map[string]string{
		"UNIT.service":     sleeps + "Restart=always" + atBoot + "Alias=UNIT-db.service",
		"UNIT-app.service": "[Unit]\nRequires=UNIT-db.service\nAfter=UNIT-db.service\n" + serves + atBoot}},
	{name: "requires", enable: "UNIT-app", units: "UNIT UNIT-app", event: killed, files: map[string]string{
		"UNIT.service":     sleeps,
		"UNIT-app.service": "[Unit]\nRequires=UNIT.service\nAfter=UNIT.service\n" + serves + atBoot}},
	{name: "binds-to", enable: "UNIT-app", units: "UNIT UNIT-app", event: killed, want: oursReturns, files: map[string]string{
		"UNIT.service":     sleeps,
		"UNIT-app.service": "[Unit]\nBindsTo=UNIT.service\nAfter=UNIT.service\n" + serves + atBoot}},
	{name: "also", enable: "UNIT UNIT-helper", event: upgraded, added: true, files: map[string]string{
		"UNIT.service": sleeps + atBoot + "Also=UNIT-helper.service", "UNIT-helper.service": serves + atBoot}},
	{name: "template", enable: "UNIT@a", units: "UNIT@a", event: "deb-systemd-invoke stop UNIT@a.service; deb-systemd-invoke start UNIT@a.service",
		files: map[string]string{"UNIT@.service": serves + atBoot}},
	{name: "socket", enable: "UNIT.socket", event: exits, added: true, short: true,
		files: map[string]string{"UNIT.service": servesSocket + atBoot, "UNIT.socket": listens}},
	{name: "socket-sigkill", enable: "UNIT.socket", event: killed, files: map[string]string{"UNIT.service": servesSocket, "UNIT.socket": listens}},
	{name: "socket-accept", enable: "UNIT.socket", units: "UNIT.socket", event: "deb-systemd-invoke stop UNIT.socket; deb-systemd-invoke start UNIT.socket",
		files: map[string]string{"UNIT.socket": listens + "Accept=yes", "/opt/UNIT": answerScript,
			"UNIT@.service": "[Service]\nExecStart=-/opt/UNIT\nStandardInput=socket"}},
	{name: "timer", enable: "UNIT.timer", event: exits, added: true, files: map[string]string{"UNIT.service": serves + "Type=oneshot",
		"UNIT.timer": "[Timer]\nOnActiveSec=1\nOnUnitInactiveSec=5\nAccuracySec=100ms" + atBoot}},
	{name: "path", enable: "UNIT.path", event: fails, files: map[string]string{"UNIT.service": serves, "UNIT.path": "[Path]\nPathExists=/opt" + atBoot}},
	{name: "init-script", event: scriptUpgraded, added: true, files: map[string]string{"UNIT.service": "", "/etc/init.d/UNIT": initScript}},
	{name: "daemon-reexec", event: "flock /tmp/reexec systemctl daemon-reexec; flock /tmp/reexec " + fails, want: oursReturns},
}

const checked = "--check http://127.0.0.1:PORT/"

// twoStarts is the cost of a check that fails on every node: one restart and one move.
const twoStarts = 2 * (warmUp + 10*time.Second)

// twoStartPeriods is the cost for a group that comes after such a group: it waits for the check after each start.
const twoStartPeriods = 2 * (time.Minute + 15*time.Second)

// faultPairs have faults that take minutes. The second node never fails.
var faultPairs = []pair{
	{name: "slow-answers", service: restarts, options: checked, event: "touch FAULT.{warm,slow}; sleep 360; rm -f FAULT.*", cost: twoStarts},
	{name: "page-503", service: restarts, options: checked, event: "touch FAULT.{warm,503}; sleep 360; rm -f FAULT.*", cost: twoStarts},
	{name: "after-page-503", service: restarts, options: "--after page-503", event: "sleep 360", cost: twoStartPeriods},
	{name: "name-outage", service: restarts, options: "--check http://UNIT.test:PORT/", cost: twoStarts, event: `touch FAULT.warm
		edit() { flock /tmp/hosts sh -c "sed -i $1 /etc/hosts; ssh 10.9.0.2 sed -i $1 /etc/hosts"; }
		edit s/UNIT.test/UNIT.gone/; sleep 300; edit s/UNIT.gone/UNIT.test/`},
	{name: "stop-fails", service: restarts, options: checked + " --stop 'test ! -e FAULT.503'", event: "touch FAULT.503; sleep 240; rm -f FAULT.*", cost: twoStarts},
	{name: "recovery-notify", service: restarts + "\nType=notify\nTimeoutStartSec=900", options: checked, event: "touch FAULT.dirty; " + killed},
	{name: "recovery-simple", service: restarts, options: checked, event: "touch FAULT.dirty; " + killed + "; sleep 200"},
	{name: "database-away", service: restarts, options: checked, event: "touch FAULT.exit; " + fails + "; sleep 10; rm -f FAULT.*"},
	{name: "database-away-loop", service: "Restart=always\n[Unit]\nStartLimitIntervalSec=0", event: "touch FAULT.exit; " + fails + "; sleep 10; rm -f FAULT.*"},
	{name: "hangs-on-one-node", service: restarts, options: checked, event: "touch FAULT.hang.$HOSTNAME; sleep 420", want: oursReturns},
	{name: "fails-on-one-node", service: restarts, event: "touch FAULT.exit.$HOSTNAME; " + fails + "; sleep 120", want: oursReturns},
}
