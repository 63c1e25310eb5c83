// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

// Volumes returns, by guest, the mount points of the volumes with its images and its firmware state. It leaves out a
// guest whose files cannot be located.
func Volumes(root string, table *cltab.Table) map[string][]string {
	locks := guestlock.New(root)
	all := make(map[string][]string)
	for _, l := range table.Lines {
		if l.GuestAction() != cltab.GuestStart {
			continue
		}
		b, wrong := load(locks, l.Group, l.Guest)
		if wrong != nil {
			continue
		}
		images := slices.Concat(b.Domain.Writable, b.Domain.Backing)
		for _, file := range b.Domain.Firmware {
			images = append(images, guestlock.Image{File: file})
		}
		files, _ := locks.Locate(images) // after an error there are none
		for _, v := range guestlock.VolumesOf(files) {
			all[l.Group] = append(all[l.Group], v.Dir)
		}
	}
	return all
}
