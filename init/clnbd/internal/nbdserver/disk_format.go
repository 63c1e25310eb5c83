// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// This file checks whether an image is raw.

// format is a kind of image that has metadata of its own.
type format struct {
	name, qemu string // qemu is its name for qemu-img
	offset     int    // of magic, in the first sector
	magic      string
}

// detect returns the format of an image from its first and its last sector. last may be nil.
func detect(first, last []byte) (format, bool) {
	vhd := format{"VHD", "vpc", 0, "conectix"}
	for _, f := range []format{
		{"qcow", "qcow", 0, "QFI\xfb\x00\x00\x00\x01"},
		{"qcow2", "qcow2", 0, "QFI\xfb"},
		{"QED", "qed", 0, "QED\x00"},
		{"VMDK", "vmdk", 0, "KDMV"},
		{"VMDK", "vmdk", 0, "COWD"},
		{"VMDK", "vmdk", 0, "# Disk DescriptorFile"},
		{"VHDX", "vhdx", 0, "vhdxfile"},
		{"VDI", "vdi", 64, "\x7f\x10\xda\xbe"},
		vhd,
	} {
		if len(first) > f.offset && bytes.HasPrefix(first[f.offset:], []byte(f.magic)) {
			return f, true
		}
	}
	// A VHD of fixed size has only a footer.
	return vhd, bytes.HasPrefix(last, []byte(vhd.magic))
}

// Check refuses a path that is neither a raw image nor a block device. It reads at most two sectors.
//
// It does not read a block device: a client may keep an image of any format on its disk.
func Check(path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return err
	case info.Mode().Type() == fs.ModeDevice:
		return nil
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is neither a file nor a block device; name an image or a disk", path)
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	first, last := make([]byte, sector), make([]byte, sector)
	for _, part := range []struct {
		to []byte
		at int64
	}{{first, 0}, {last, max(info.Size()-sector, 0)}} {
		if _, err := f.ReadAt(part.to, part.at); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	found, is := detect(first, last)
	if !is {
		return nil
	}
	raw := strings.TrimSuffix(path, filepath.Ext(path)) + ".raw"
	if raw == path {
		raw += ".raw"
	}
	return fmt.Errorf("%s is a %s image, and clnbd serves only raw images; convert it with qemu-img convert -f %s -O raw %s %s",
		path, found.name, found.qemu, shellword.Quote(path), shellword.Quote(raw))
}
