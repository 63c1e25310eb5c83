// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"strconv"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// cgroupV1 makes a machine boot with cgroup v1 alone, as Oracle Linux 8 does. The systemd of Debian 13 ignores it.
const cgroupV1 = `
mkdir /lib/systemd/real
mv /lib/systemd/systemd /lib/systemd/real
cat >/lib/systemd/systemd <<'END'
#!/bin/sh
export SYSTEMD_PROC_CMDLINE='systemd.unified_cgroup_hierarchy=0 systemd.legacy_systemd_cgroup_controller=1'
exec /lib/systemd/real/systemd "$@"
END
chmod 755 /lib/systemd/systemd
`

// harden gives a running machine hidepid, noexec, and umask 077 for logins by ssh. With gid=, hidepid also hides
// processes from those services of root that lack CAP_SYS_PTRACE.
const harden = `set -e
grep -q bookworm /etc/os-release && grep cgroup2 /proc/mounts && exit 1
mount -o remount,hidepid=invisible,gid=4 /proc
mountpoint -q /tmp || mount --bind /tmp /tmp
mount -o remount,bind,noexec /tmp
mount -o remount,bind,noexec /run
echo 'umask 077' >/root/.bashrc
`

const (
	strictUmask = "umask 077; "
	asNobody    = "setpriv --reuid 65534 --regid 65534 --clear-groups "
)

// collectMessages installs a recipient of messages, which appends them to /var/log/messages.o2cb.
const collectMessages = `printf '#!/bin/sh\ncat >>/var/log/messages.o2cb\n' >/usr/local/sbin/collect
chmod 700 /usr/local/sbin/collect
o2cb_ctl configure --no-start --notify /usr/local/sbin/collect --notify-test`

const unusualUnits = `
cd /etc/systemd/system
for job in bill report; do
	printf '[Service]\nType=oneshot\nExecStart=/bin/sh -c "echo %%H $$(date +%%%%s) >>/u01/app/data/%%N"\n' >$job.service
	printf '[Timer]\nOnCalendar=*:*:0/30\nPersistent=true\nAccuracySec=1ms\n[Install]\nWantedBy=timers.target\n' >$job.timer
done
printf '[Service]\nKillMode=process\nExecStart=/bin/sh -c "sleep 5001 & exec sleep 5002"\n' >leaky.service
cat >/etc/init.d/legacy <<'END'
#!/bin/sh
### BEGIN INIT INFO
# Provides: legacy
# Default-Start: 2 3 4 5
### END INIT INFO
case $1 in
start) start-stop-daemon --start --background --make-pidfile --pidfile /run/legacy.pid --exec /bin/sleep -- 5003 ;;
stop) start-stop-daemon --stop --oknodo --pidfile /run/legacy.pid ;;
esac
END
chmod 755 /etc/init.d/legacy
`

// TestUnusualUnits adds timers, an init script and a unit that leaves a process behind, on hardened machines.
func TestUnusualUnits(t *testing.T) {
	rig.Soak(t)
	each(t, func(t *testing.T, root string) {
		c := booted.Machines(t, root, 2, rig.FewGenerators+cgroupV1+unusualUnits, lab.Names("alpha", "beta"), lab.Disk("data", "256M"))
		alpha := c.Node(0)
		booted.Together(t, c.Nodes(), harden)
		booted.Install(t, c.Nodes())
		alpha.MustShell(strictUmask + "o2cb_ctl init web alpha beta --yes --mount /u01/app/data --disk " + c.Disk(0) + " --erase " + c.Disk(0))
		booted.Together(t, c.Nodes(), asNobody+"ls /u01/app/data /run/o2cb")
		expect := func(command, text string, want bool) {
			t.Helper()
			if out := alpha.MustShell(strictUmask + command + " 2>&1").Stdout; strings.Contains(out, text) != want {
				t.Errorf("%s: contains %q: want %v\n%s", command, text, want, out)
			}
		}

		// One line names the job, and the other the timer.
		alpha.MustShell(strictUmask + "clinit add jobs --unit bill --unit report.timer --prefer alpha")
		for i, node := range []string{"alpha", "beta", "alpha"} {
			if i > 0 {
				alpha.MustRun("clinit", "--wait", "move", "jobs", node)
			}
			booted.Await(t, alpha, "tail -qn 1 /u01/app/data/bill /u01/app/data/report | grep -c "+node+" | grep -x 2")
		}
		// The next run is due while the timers are stopped. The other node makes it up before the following one.
		alpha.MustShell(`clinit --wait stop jobs && clinit --wait drain alpha &&
			last=$(tail -n 1 /u01/app/data/bill | cut -d ' ' -f 2) &&
			while [ $(date +%s) -le $((last / 30 * 30 + 30)) ]; do sleep 0.2; done && clinit --wait start jobs`)
		booted.Await(t, alpha, "tail -qn 1 /u01/app/data/bill /u01/app/data/report | grep -c beta | grep -x 2")
		alpha.MustRun("clinit", "--wait", "stop", "jobs")
		alpha.MustRun("clinit", "undrain", "alpha")
		for _, job := range []string{"bill", "report"} {
			checkOncePerPeriod(t, job, alpha.MustRun("cat", "/u01/app/data/"+job).Stdout)
		}

		const add, warning = "clinit add old --unit legacy --unit leaky --prefer alpha", "legacy.service can stay active"
		expect(add, warning, true)
		expect("clinit check", warning, true)
		expect(add+" --check='--interval=2s pgrep -F /run/legacy.pid'", warning, false)
		expect("clinit check", warning, false)
		alpha.MustShell("clinit --wait move old alpha && kill -9 $(cat /run/legacy.pid)")
		// The check fails, and the restart waits for the process that the other unit has left.
		booted.Await(t, alpha, "clinit -v | grep '^old .*STUCK'")
		alpha.MustShell("pkill -xf 'sleep 5001' && clinit clear old")
		booted.Await(t, alpha, "pgrep -F /run/legacy.pid || ssh beta pgrep -F /run/legacy.pid")
	})
}

// checkOncePerPeriod checks that the runs in the log of a job are in consecutive periods of 30 seconds.
func checkOncePerPeriod(t *testing.T, job, log string) {
	t.Helper()
	t.Logf("the runs of %s:\n%s", job, log)
	last := 0
	for line := range strings.Lines(log) {
		seconds, err := strconv.Atoi(strings.Fields(line)[1])
		if err != nil || last != 0 && seconds/30 != last+1 {
			t.Errorf("%s: the run %q is not in the next period", job, line)
		}
		last = seconds / 30
	}
}
