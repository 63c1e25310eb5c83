// SPDX-License-Identifier: Apache-2.0

// Package lastwords makes the kernel preserve its last messages across a reset. Machines with UEFI
// or ACPI ERST have a store for them, pstore, but by default Linux uses it only for a panic.
package lastwords

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

const (
	parameter = "sys/module/printk/parameters/always_kmsg_dump" // Y: record the messages at every reset; N: only at a panic
	backend   = "sys/module/pstore/parameters/backend"

	// record exists if Keep has changed the parameter. It contains the ID of that boot.
	record = "run/o2cb/always_kmsg_dump"
)

// Keep enables recording for all resets. It does nothing if recording is enabled already, or if the kernel lacks the
// parameter. It leaves a record, so that Restore undoes only a change that Keep has made.
func Keep(root string) error {
	value, err := smallfile.ReadIfThere(rootpath.Join(root, parameter))
	if value != "N" || err != nil {
		return err
	}
	boot, err := smallfile.ReadIfThere(filepath.Join(root, smallfile.BootID))
	if err != nil {
		return err
	}
	file := rootpath.Join(root, record)
	if err := smallfile.MakeDirectories(filepath.Dir(file)); err != nil {
		return err
	}
	if err := os.WriteFile(file, []byte("boot "+boot+"\n"), 0o644); err != nil {
		return err
	}
	return smallfile.Set(rootpath.Join(root, parameter), "Y")
}

// Restore undoes Keep. An ordinary reboot is then not recorded, because the UEFI store wears out.
func Restore(root string) error {
	recordText, err := smallfile.ReadIfThere(rootpath.Join(root, record))
	if recordText == "" || err != nil {
		return err
	}
	boot, err := smallfile.ReadIfThere(filepath.Join(root, smallfile.BootID))
	if err != nil {
		return err
	}
	// A record from an earlier boot says nothing about the current value, and is only removed.
	if recordText == strings.TrimSpace("boot "+boot) {
		if err := smallfile.Set(rootpath.Join(root, parameter), "N"); err != nil {
			return err
		}
	}
	return os.Remove(rootpath.Join(root, record))
}

// Store returns the name of the kernel's store, such as erst or efi_pstore. It is empty on a machine
// that has none.
func Store(root string) string {
	name, err := smallfile.ReadIfThere(filepath.Join(root, backend))
	if err != nil || name == "(null)" {
		return ""
	}
	return name
}
