// SPDX-License-Identifier: Apache-2.0

// Package libvirt has the facts about libvirt and QEMU that the hook and clinit share. It has no code itself.
//
//	guestlock  a guest's XML, its QEMU, and the locks that say on which hosts it runs
//	guestdisk  the record of a guest's disks, and which of them its next boot uses
//
// o2cb_ctl/internal/guesthook is libvirt's hook, and has the holder of the locks. init/clinit/internal/guest is the
// program that clinit runs to start, check, migrate and stop a guest.
//
// The rest of clinit knows only that a line is a guest, and that it can migrate. Each of its packages has
// that part in a file named guest.go.
package libvirt
