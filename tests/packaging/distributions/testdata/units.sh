#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# units.sh: what systemd makes of our units, with stand-ins for the programs that need a
# kernel. Files in /run say that the cluster is on, and that a process
# keeps the cluster busy. The cluster's disk is away until /run/disk exists.
#
# usage: units.sh prepare, before the first boot; units.sh, after it
if [ "${1-}" = prepare ]; then
	export DEBIAN_FRONTEND=noninteractive
	apt-get install -y --no-install-recommends ocfs2-tools /test/o2cb.deb >/test/log 2>&1 || exit
	rm /usr/sbin/o2cb_ctl /usr/sbin/o2hbmonitor
	cat >/usr/sbin/o2cb_ctl <<'END'
#!/bin/sh
cd /run
# A late mount ends with a start of the unit.
[ "$1 $2" != "ocfs2-step start" ] || exec systemctl --no-block start o2cb-volumes
[ "$1" != ocfs2-step ] || exit 0
case $2 in
is-enabled) ;;
online-status) [ -e on ] ;;
start)
	[ -e disk ] || { echo "no block device carries the volume"; exit 150; }
	touch on
	;;
stop)
	[ ! -e busy ] || { echo "in use by process 77 (tail)"; exit 1; }
	rm -f on
	;;
esac
END
	printf '#!/bin/sh\nexec sleep infinity\n' >/usr/sbin/o2hbmonitor
	cat >/usr/lib/o2cb/init/ocfs2 <<'END'
#!/bin/sh
cd /run
case $1 in
start) [ -e on ] && touch mounted ;;
stop) rm -f mounted ;;
esac
END
	chmod +x /usr/sbin/o2cb_ctl /usr/sbin/o2hbmonitor
	mkdir -p /etc/systemd/system/o2cb-cluster-retry.service.d
	printf '[Service]\nEnvironment=PAUSE=1\n' >/etc/systemd/system/o2cb-cluster-retry.service.d/test.conf
	# On a busy system the cluster has failed again before the command that started it has ended.
	printf '#!/bin/sh\n/bin/systemctl "$@"\nstatus=$?\ncase $* in *"start o2cb-cluster"*) sleep 1 ;; esac\nexit $status\n' >/usr/local/bin/systemctl
	chmod +x /usr/local/bin/systemctl
	exit
fi

row() { printf '%-34s| %-6s| %-7s| %-7s| %-8s| %-8s| %s\n' "$@" | sed 's/ *$//'; }
is() { [ -e "/run/$1" ] && echo yes || echo no; }
step() {
	"$@" >/dev/null 2>&1
	status=$?
	while [ -n "$(systemctl list-jobs --no-legend)" ]; do sleep 0.1; done
	row "$*" "$status" "$(is on)" "$(is mounted)" "$(systemctl is-active o2cb)" "$(systemctl is-active ocfs2)" "$(systemctl is-active o2hbmonitor)"
}
# await waits for a file.
await() { until [ -e "$1" ]; do sleep 0.2; done; }

# They were tried, and had no cluster.
until systemctl --quiet is-failed ocfs2; do sleep 0.2; done
row command status online mounted o2cb ocfs2 o2hbmonitor
row 'boot without the disk' - "$(is on)" "$(is mounted)" - "$(systemctl is-active ocfs2)" "$(systemctl is-active o2hbmonitor)"
touch /run/disk
await /run/mounted
until systemctl --quiet is-active o2hbmonitor; do sleep 0.2; done
step true
rm /run/on
step systemctl start o2cb
step touch /run/busy
step systemctl stop o2cb
echo "named: $(systemctl status --no-pager --full o2cb | grep -c 'process 77')"
step systemctl stop o2cb
step rm /run/busy
step systemctl stop o2cb
step touch /run/on
step systemctl stop o2cb
step systemctl start o2cb
step systemctl restart o2cb
rm /run/mounted
step systemctl start ocfs2
step systemctl stop ocfs2
step touch /run/mounted
step systemctl stop ocfs2
step systemctl stop o2cb
