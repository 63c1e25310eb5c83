// SPDX-License-Identifier: Apache-2.0

// Package volumes is the hidden verb ocfs2-step: the work on /etc/fstab that the init script ocfs2 and
// systemd's generator leave to this program. That includes the late mount of a volume whose disk or
// nodes were unavailable during the boot.
package volumes
