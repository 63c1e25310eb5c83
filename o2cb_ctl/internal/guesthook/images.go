// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"os"
)

// This file changes the images of a guest, so that they are safe with the defaults of QEMU's tools.

// hide takes the right to read an image from those who may not write it. qemu-img lets all users read a new image, and a
// reader can also lock it. Those who may write keep their access, because QEMU may be among them.
// An image that not all users can read stays as it is: its readers, such as a backup, have been chosen.
func hide(image *os.File) error {
	info, err := image.Stat()
	if err != nil {
		return err
	}
	mode := info.Mode()
	if othersOnlyRead := mode&0o006 == 0o004; !othersOnlyRead {
		return nil
	}
	if mode&0o020 == 0 {
		mode &^= 0o040
	}
	return image.Chmod(mode &^ 0o004)
}
