#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# fstab.sh: what /etc/init.d/ocfs2 start has mount(8) mount, which only pretends to.
#
# usage: fstab.sh SCRIPT O2CB_CTL, in a system that may be spoilt
mkdir -p /usr/local/sbin /real "/srv/with blank"
ln -s /real /link
: >/usr/local/sbin/mount.ocfs2
printf '#!/bin/sh\nexec /bin/mount --fake --verbose --internal-only "$@"\n' >/usr/local/sbin/mount
printf '#!/bin/sh\n[ "$1" != ocfs2-step ] || exec %s "$@"\necho "checked $3" >&2\n' "$2" >/usr/local/sbin/o2cb_ctl
chmod +x /usr/local/sbin/*
cat >/etc/fstab <<'END'
/dev/null /plain ocfs2 _netdev 0 0
/dev/null /srv/with\040blank ocfs2 defaults 0 0
/dev/null /link ocfs2 _netdev 0 0
/dev/null /may-fail ocfs2 _netdev,nofail 0 0
/dev/null /on-use ocfs2 x-systemd.automount,_netdev 0 0
/dev/null /by-hand ocfs2 noauto 0 0
#/dev/null /comment ocfs2 defaults 0 0
END
start() {
	echo "$1:"
	sh "$script" start 2>&1 | sed 's/  */ /g'
}
script=$1
start 'without systemd'
mkdir -p /run/systemd/system
start 'with systemd'
# One of a volume that is away, and need not be there.
echo 'LABEL=away /may-fail ocfs2 _netdev,nofail 0 0' >/etc/fstab
start 'away'
DPKG_MAINTSCRIPT_PACKAGE=ocfs2-tools sh "$script" start; echo "for dpkg: $?"
